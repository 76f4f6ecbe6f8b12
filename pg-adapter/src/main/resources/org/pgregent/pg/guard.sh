#!/bin/bash
# The guard: kills all PostgreSQL processes of one data directory if the leader lease expires and the agent has not stopped them.
#
# usage: guard.sh GUARD_DIRECTORY DATA_DIRECTORY SERVER_NAME
#
# The guard must work even if the agent is dead, suspended or out of memory, if a disk is full or hangs, if fork fails, and if no
# file descriptor is free. So from the first deadline until the kill it avoids file access outside /proc and uses only bash builtins.
# The one exception is perl, which sets the timeout of a hardware watchdog, because bash has no ioctl.
# Times are milliseconds of /proc/uptime, which never jumps and keeps running during system suspend. The agent reads the same clock.
#
# Commands arrive on the FIFO "commands", one per line, each with a number N that the reply repeats:
#   deadline N D G    ensures that no server process can commit from time D on. With the margin G, the processes get SIGSTOP and
#                     SIGQUIT at D - G, and SIGKILL at D - G/2. A server with many backends is suspended earlier, but not before
#                     D - 2 G. The latest command applies, even if its D is earlier (a shorter lease).
#   deadline N D G W LEAST DRIVER DEVICE
#                     also sets the hardware watchdog DEVICE (each byte as \xNN) to at most W seconds. A device that supports
#                     only timeouts below LEAST seconds is not used. The reply has a fourth field: the device's timeout, "closed",
#                     or the reason why it cannot be used. Without these arguments the device is closed.
#   disarm N          clears the deadline
#   ping N PID START  identifies the agent's process by its pid and start time. If there is a deadline, the reply has a fourth
#                     field: the margin G, which a restarted agent needs to stop PostgreSQL before the guard does.
#   quit N            makes the guard remove its FIFOs and exit
# Replies go to the FIFO "answers": "ok N D" or "no N D", where D is the current deadline or "none".
# After D the guard kills every server that starts in the data directory, until a new deadline or "disarm" arrives. It spares only
# a server that is finishing a clean shutdown. The guard exits when D has passed and the agent has been dead for a minute.

LC_ALL=C
dir=$1 data=$2 name=$3
umask 077
cd / || exit 1

# Signals sent to the agent's process group, session or systemd unit must not stop an armed guard; the "quit" command does.
trap '' HUP INT QUIT PIPE
term=0
trap 'term=1' TERM

rm -f "$dir/commands" "$dir/answers" "$dir/pid"
mkfifo "$dir/commands" "$dir/answers" || exit 1
# Open the FIFOs for reading and writing, so that the open does not block until the agent connects.
exec 3<>"$dir/commands" 4<>"$dir/answers" || exit 1

now= glanced=0          # the last uptime read (ms), and the wall clock at that moment (microseconds)
deadline= margin=0      # the deadline D (empty if disarmed) and the margin G
asked=0 busy=0          # asked: SIGQUIT was sent; busy: the last scan found a server process, or failed
searched=0              # the time of the last search for servers by working directory
held=                   # set while file descriptor 5 is open on the data directory
report=                 # the signals sent so far, for the log
postmaster=             # the postmaster's pid, if known
children=               # the pids of the postmaster's children, once they are suspended
spared=                 # the postmaster's pid, if it may finish its shutdown
agent= agent_start=     # the agent's pid and start time
attended=0              # when the agent was last found alive
declare -A prey=()      # pid -> start time of each process to kill
declare -A parent=()    # pid -> parent pid, from the last scan
device= driver=         # the hardware watchdog that is open on file descriptor 6, and its driver
period=0 requested=0    # the watchdog's actual and requested timeout, in seconds
fed=0 planned=          # the time of the last watchdog keepalive; the command that last configured the watchdog
watchdog=closed         # the watchdog state, sent as the fourth field of a reply

say() { printf '%s %s [%s] %s\n' "${EPOCHSECONDS}" guard "$$" "$*"; }

# Updates $now from /proc/uptime. If that is unreadable, adds the elapsed wall-clock time; a backward clock jump loses one step.
now() {
    local up rest wall=${EPOCHREALTIME/./}
    if read -r up rest </proc/uptime; then
        now=$(( 10#${up%.*} * 1000 + 10#${up#*.} * 10 ))
    elif [[ -n $now ]] && (( wall > glanced )); then
        now=$(( now + (wall - glanced) / 1000 + 1 ))
    fi
    glanced=$wall
}

# Sets comm, state, ppid and start from /proc/PID/stat; fails if the process is gone or a zombie. The process name may contain
# any character, so it ends at the last parenthesis.
look() {
    local line rest
    if ! read -r line <"/proc/$1/stat"; then
        # The read may have failed for lack of a file descriptor. A known target then counts as alive if /proc/PID exists.
        start=${prey[$1]} ppid=0 comm=
        [[ -n $start && -e /proc/$1 ]]
        return
    fi
    rest=${line##*) } comm=${line#*(} comm=${comm%)*}
    # shellcheck disable=SC2206 # The fields are split on purpose.
    local -a f=($rest)
    state=${f[0]} ppid=${f[1]} start=${f[19]}
    [[ $state != [ZXx] ]]
}

# Whether the pid is still the process to kill. The start time is compared, because the pid may have been reused.
is_prey() { look "$1" && [[ $start == "${prey[$1]}" ]]; }

slay() { is_prey "$2" && kill -"$1" "$2"; }

# Standard names count too: SERVER_NAME may be a wrapper script for "postgres", and some systemd units start "postmaster".
is_server() { [[ $comm == "$name" || $comm == postgres || $comm == postmaster ]]; }

# Whether the process runs in the data directory. Also compares with descriptor 5, because the directory may have been moved or its
# parent made inaccessible since the deadline was set.
works_here() { [[ $1/cwd -ef $data || $1/cwd -ef /proc/$$/fd/5 ]]; }

# Opens the data directory on descriptor 5. This precedes the first reply, so that if the disk already hangs, the agent gets no
# acknowledgement and this node does not become primary.
hold() {
    [[ -n $held || ! -d $data ]] || { exec 5<"$data" && held=1; }
}

# Scans this user's processes and adds all descendants of known targets to "prey". Sets busy if any target is alive.
# "scan all" first adds the servers that run in the data directory. That accesses the disk, so it blocks if the disk hangs.
scan() {
    local p pid grown
    local -A seen=()
    parent=() busy=0
    for p in /proc/[0-9]*; do
        [[ -O $p ]] || continue
        pid=${p#/proc/}
        look "$pid" && [[ $pid != "$$" ]] || continue
        parent[$pid]=$ppid seen[$pid]=$start
        if [[ $1 == all ]] && is_server && works_here "$p"; then prey[$pid]=$start; fi
    done
    grown=1
    while (( grown )); do
        grown=0
        for pid in "${!parent[@]}"; do
            [[ -z ${prey[$pid]} || ${prey[$pid]} != "${seen[$pid]}" ]] || continue
            ppid=${parent[$pid]}
            if [[ -n ${prey[$ppid]} && ${prey[$ppid]} == "${seen[$ppid]}" ]]; then
                prey[$pid]=${seen[$pid]} grown=1
            fi
        done
    done
    for pid in "${!prey[@]}"; do
        # Without a free file descriptor /proc appears empty, so a target that the scan missed is checked individually.
        if [[ ${seen[$pid]} == "${prey[$pid]}" ]] || is_prey "$pid"; then busy=1; else unset "prey[$pid]"; fi
    done
    look $$ || busy=1
    if [[ $1 == all ]]; then now; searched=$now; fi
}

# Sets named to the pid in postmaster.pid, and fails unless that is a running server. Single-user mode writes a minus sign.
peek() {
    read -r named <"$data/postmaster.pid" || return 1
    named=${named#-}
    [[ $named == [0-9]* ]] && look "$named" && is_server
}

# Remembers the postmaster whenever a deadline is set, because no file descriptor may be free when it expires. Reads the disk only
# if no postmaster is known. Never scans /proc, because on a busy server a scan can take longer than the lease.
note_postmaster() {
    [[ -n $postmaster ]] && is_prey "$postmaster" && return
    postmaster=
    peek && works_here "/proc/$named" && postmaster=$named prey=([$named]=$start)
}

# Sends SIGSTOP to the postmaster and its children. This is the only step that must be complete by D, so it uses minimal CPU time.
# A process with a pending SIGSTOP executes no further instruction. SIGQUIT is too slow: thousands of exiting backends starve the
# sender of CPU before it has signalled the last one. A suspended postmaster reaps no child, so none of these pids can be reused.
suspend_server() {
    children=
    [[ -n $postmaster ]] && slay STOP "$postmaster" || return 1
    IFS= read -r children <"/proc/$postmaster/task/$postmaster/children"
    kill -STOP $children
    now
    report+=" suspended at $now"
}

# Whether the suspended server can never commit again: it has accepted a shutdown request, and only processes that run no SQL are
# left. Process titles are matched at their end, which clients cannot control. In case of doubt the result is false.
is_finishing() {
    local pid title program
    local -a lock
    local harmless='^postgres: (.*: )?(checkpointer( performing shutdown checkpoint)?|(sys)?logger|stats collector|io worker [0-9]+'
    harmless+='|archiver( (archiving|last was|failed on) [0-9A-F][0-9A-Za-z.]*)?|walsender .* streaming [0-9A-F]+/[0-9A-F]+)$'
    [[ -n $children ]] && read -r -d '' program <"/proc/$postmaster/cmdline" || return 1
    for pid in $children; do
        title=unreadable
        read -r -d '' title <"/proc/$pid/cmdline"
        # An exiting process has no title. A new backend keeps the postmaster's title until admitted, and a stopping server admits none.
        [[ -z $title || $title == "$program" || $title =~ $harmless ]] || return 1
    done
    mapfile -t lock <"$data/postmaster.pid" && [[ ${lock[0]} == "$postmaster" && ${lock[7]} == stopping ]]
}

# Resumes a server that is finishing its shutdown. It cannot commit, and killing it would only force a crash recovery.
spare() {
    kill -CONT $children "$postmaster"
    spared=$postmaster busy=1 report=
    close_device
    say "deadline $deadline: postmaster $spared has no backends left and may finish its shutdown"
}

is_spared() { [[ -n $spared ]] && is_prey "$spared" && ! { peek && [[ $named != "$spared" ]]; }; }

ask_to_quit() {
    local pid
    spared=
    note_postmaster
    if suspend_server; then
        if is_finishing; then spare; return; fi
        # The postmaster forwards SIGQUIT, which covers children that are missing from the list (unreadable, or just being forked).
        kill -QUIT $children "$postmaster"
        kill -CONT "$postmaster"
        report+=" quit:$postmaster"
        # Scan now: descendants, such as an archive_command, can be recognized only while their parents are alive.
        scan
        kill -CONT $children
    else
        scan all
        for pid in "${!prey[@]}"; do
            [[ -n ${prey[${parent[$pid]:-0}]} ]] || { slay QUIT "$pid" && report+=" quit:$pid"; }
        done
    fi
    asked=1
    # If PostgreSQL was already stopped, stop the watchdog: the agent may just be waiting for the DCS. Otherwise the watchdog resets
    # the machine unless the agent disarms the guard.
    [[ -n $postmaster ]] || (( busy )) || close_device
}

kill_all() {
    local pid whom
    for whom in known all; do
        for pid in "${!prey[@]}"; do slay KILL "$pid" && report+=" killed:$pid"; done
        scan $whom
    done
    for pid in "${!prey[@]}"; do slay KILL "$pid" && report+=" killed:$pid"; done
}

# Closes the watchdog. Writing "V" first (the magic close) stops its timer; if the guard is killed, the timer keeps running.
close_device() {
    [[ -z $device ]] || { printf V >&6; exec 6>&-; }
    device= planned= period=0 requested=0 watchdog=${1:-closed}
}

# Sets the watchdog timeout, and stores the actual value in period: the device may round it or have a fixed timeout.
set_period() {
    local patience
    requested=$1 period=
    if [[ $driver == testing ]]; then printf 'Ctimeout=%d\n' "$1" >&6 && period=$1; return; fi
    # Limit the wait for perl, because PostgreSQL must get SIGQUIT at the deadline minus the margin even if perl hangs.
    patience=$(( deadline - margin - now ))
    printf -v patience '%d.%03d' $(( patience / 1000 )) $(( patience % 1000 ))
    # Try the ioctl WDIOC_SETTIMEOUT, then WDIOC_GETTIMEOUT, which has a different number on PowerPC.
    read -r -t "$patience" period < <(exec perl -e '$t = pack "i", shift;
        ioctl(STDIN, 0xC0045706, $t) || ioctl(STDIN, 0x80045707, $t) || ioctl(STDIN, 0x40045707, $t) or exit 1;
        print unpack("i", $t), "\n"' "$1" <&6)
    (( $? <= 128 )) || kill -KILL $!
    (( period > 0 ))
}

# Opens the watchdog with a timeout that expires a quarter margin before the deadline. Arguments: W LEAST DRIVER DEVICE.
set_device() {
    local path room seconds
    printf -v path %b "$4"
    [[ $path == "$device" && $3 == "$driver" ]] || close_device
    now
    [[ -n $path && $planned != "$deadline $*" ]] && (( now < deadline - margin )) || return
    if [[ -z $device ]]; then
        # Opening a missing device for writing would create a regular file.
        [[ -c $path || -p $path ]] && exec 6<>"$path" || { watchdog=unopened; return; }
        device=$path driver=$3
    fi
    room=$(( (deadline - margin / 4 - now) / 1000 )); (( room < 1 )) && room=1
    seconds=$(( $1 < room ? $1 : room ))
    # The available time varies with the latency of lease renewals. Do not fork perl just to lengthen the timeout by one second.
    if (( ! period || period > room || seconds != requested && (seconds == $1 || seconds > requested + 1) )); then
        set_period "$seconds" || { close_device unset; return; }
        (( period <= room )) || { close_device long; return; }
        (( period >= seconds || period >= $2 )) || { close_device short; return; }
    fi
    planned="$deadline $*" watchdog=$period fed=0
    feed
}

# Writes watchdog keepalives for as long as the reset after the last one would occur by D - G/4. That is after the kill at D - G/2,
# so a running agent has time to stop PostgreSQL and disarm. May shorten $wait so as not to miss the last keepalive.
feed() {
    [[ -n $device ]] || return
    now
    local left=$(( deadline - margin / 4 - period * 1000 - now ))
    (( left >= 0 )) || return
    if (( now - fed >= 1000 || period < 4 || left < 300 )); then printf 1 >&6; fed=$now; fi
    if (( left > 30 && wait > left - 20 )); then wait=$(( left - 20 )); fi
}

# Sets lead to how long before the deadline D the server is suspended: 1 ms per child, between one and two margins (G). Until D - 2 G
# the agent may still renew the lease. Children are not counted before that time, so a healthy primary has no overhead.
set_lead() {
    local -a pids=()
    lead=$(( 2 * margin ))
    (( now >= deadline - lead )) || return
    [[ -z $postmaster ]] || read -r -a pids <"/proc/$postmaster/task/$postmaster/children"
    (( ${#pids[@]} >= lead )) || lead=$(( ${#pids[@]} > margin ? ${#pids[@]} : margin ))
}

# Performs the step that is due at the current time. Sets wait to the milliseconds until the next step.
act() {
    now
    if [[ -z $deadline ]]; then wait=1000; return; fi
    set_lead
    if (( now < deadline - lead )); then
        # Sleep in short steps, because timers stop during system suspend while /proc/uptime keeps running.
        wait=$(( deadline - lead - now )); (( wait > 250 )) && wait=250
        feed
        return
    fi
    (( asked )) || is_spared || ask_to_quit
    if [[ -n $spared ]]; then wait=50; return; fi
    now
    if (( now < deadline - margin / 2 )); then
        if (( busy )); then scan; fi
        wait=20
        return
    fi
    if (( busy || now - searched >= 500 )) || peek; then kill_all; fi
    wait=$(( busy ? 20 : 50 ))
    # Log only after all server processes are dead, because a log write to a hung disk would delay the kill.
    if (( ! busy )) && [[ -n $report ]]; then report_kill; fi
}

# Logs the kill to syslog too, because an operator whose server is killed at every start may not know about guard.log.
report_kill() {
    say "deadline $deadline:$report; all server processes gone at $now"
    report=
    logger -t pgregent-guard -p daemon.warning -- "Terminated PostgreSQL in $data: the leader lease has expired, and another node" \
        "may be primary. To run it without pgregent, stop the agent and wait until the guard (pid $$) has exited, which takes a minute." \
        3>&- 4>&- 5<&- 6>&- &
}

answer() { printf '%s %s %s\n' "$1" "$2" "${deadline:-none}${3:+ $3}" >&4; }

rearm() { asked=0 busy=0 searched=0 spared=; }

obey() {
    local verb=$1 n=$2
    case $verb in
        deadline)
            if [[ $3$4 == *[!0-9]* || -z $4 ]]; then answer no "$n"; return; fi
            hold
            if [[ $3 != "$deadline" ]]; then deadline=$3; rearm; fi
            margin=$4
            set_device "${@:5}"
            answer ok "$n" "${5:+$watchdog}"
            note_postmaster ;;
        disarm) deadline= held= postmaster= prey=(); exec 5<&-; close_device; rearm; answer ok "$n" ;;
        ping) agent=$3 agent_start=$4 attended=$now; answer ok "$n" "${deadline:+$margin}" ;;
        quit) answer ok "$n"; leave ;;
        *) answer no "$n" ;;
    esac
}

leave() {
    close_device
    say "exiting"
    if [[ $dir/commands -ef /proc/$$/fd/3 ]]; then rm -f "$dir/commands" "$dir/answers" "$dir/pid"; fi
    exit 0
}

# Whether the guard should exit because its FIFO was removed, so that no agent can reach it. An armed guard stays until a minute
# after the deadline, in case an agent was about to start a server, or until the data directory and its processes are gone.
# Before the deadline the FIFO is not checked, because the disk may hang.
abandoned() {
    now
    [[ -z $deadline ]] || (( now > deadline && ! busy )) || return 1
    ! [[ $dir/commands -ef /proc/$$/fd/3 ]] || return 1
    [[ -n $deadline ]] || return 0
    if [[ ! -d $data ]]; then scan all; (( ! busy )); return; fi
    (( now > deadline + 60000 ))
}

# Whether the guard should exit because the agent is dead. An agent may be frozen just before it starts a server, so the guard stays
# while that process exists, and a minute longer for a server that it has already forked. After that, only an operator starts one.
orphaned() {
    [[ -n $agent && -n $deadline ]] && (( now > deadline )) || return 1
    # A process that exists but cannot be read counts as alive.
    if [[ -e /proc/$agent ]] && { ! look $$ || { look "$agent" && [[ $start == "$agent_start" ]]; }; }; then attended=$now; fi
    (( now > attended + 60000 && now > deadline + 60000 && asked && ! busy )) || return 1
    scan all
    (( ! busy ))
}

now
[[ -n $now ]] && look $$ || exit 1
# Raise the scheduling priority, which needs RLIMIT_NICE (LimitNICE in the systemd unit). With autogroup scheduling only the
# priority of the session counts.
priority=normal
if renice -n -20 -p $$ &>/dev/null; then priority=high; { echo -20 >/proc/$$/autogroup; } 2>/dev/null; fi
printf '%s %s\n' "$$" "$start" >"$dir/pid.new" && mv -f "$dir/pid.new" "$dir/pid" || exit 1
# Discard bash's own error messages, because writing them to the log could block on a hung disk.
exec 2>/dev/null
say "guarding $data at $priority priority"
line= piece=
while :; do
    act
    printf -v timeout '%d.%03d' $(( wait / 1000 )) $(( wait % 1000 ))
    if IFS= read -r -t "$timeout" -u 3 piece; then
        line+=$piece
        obey $line
        line=
    else
        line+=$piece        # the read timed out, possibly in mid-line; keep the partial command
        (( term )) && [[ -z $deadline ]] && leave
        term=0
        if abandoned || orphaned; then leave; fi
    fi
done
