#!/bin/bash
# The guard: kills every PostgreSQL process of one data folder when the lease it may run on ends unattended.
#
# usage: guard.sh GUARD_FOLDER DATA_FOLDER SERVER_NAME
#
# It trusts little but Linux: not the agent (which may be dead, stopped or out of memory), not a disk that is full or hangs (from
# the first deadline until the server is killed it reads and writes nothing outside /proc), not a fork (all of it is done with what
# bash has built in), not a free file descriptor. Times are those of /proc/uptime, which neither jumps nor stops while the machine
# sleeps, in milliseconds; the agent reads the same clock.
# One exception: the timeout of a hardware watchdog is set by perl, because bash has no ioctl.
#
# Commands come through the fifo "commands", one a line, each with a number that the answer repeats:
#   deadline N D G    from D on no process of the data directory can commit: suspended and asked to quit at D - G, killed at D - G/2.
#                     A server with many backends is suspended earlier, but not before D - 2 G.
#                     The latest command counts, also with an earlier D (a shorter lease).
#   deadline N D G W LEAST DRIVER DEVICE
#                     the same, with the hardware watchdog DEVICE (each byte as \xNN) set to W seconds at most. A device that
#                     can only do less than LEAST seconds is not used. The answer has a fourth word: the device's timeout, "closed",
#                     or why it cannot be used. Without these arguments the device is closed.
#   disarm N          no deadline any more
#   ping N PID START  names the agent's process by its pid and start time
#   quit N            ends the guard and removes its fifos
# Answers go through the fifo "answers": "ok N D" or "no N D", where D is the deadline it has now, or "none".
# Past D it kills every server that is started in that directory, until another deadline or "disarm" arrives. It exits when D has
# passed and the agent has been dead for a minute. The only server that it spares is one that is finishing a clean shutdown.

LC_ALL=C
dir=$1 data=$2 name=$3
umask 077
cd / || exit 1

# A friendly signal to the agent's group, session or unit does not end the guard; "quit" does.
trap '' HUP INT QUIT PIPE
term=0
trap 'term=1' TERM

rm -f "$dir/commands" "$dir/answers" "$dir/pid"
mkfifo "$dir/commands" "$dir/answers" || exit 1
# Open for both directions: neither end ever waits for the other to be there.
exec 3<>"$dir/commands" 4<>"$dir/answers" || exit 1

now= glanced=0          # the last time known, and the wall clock then, in microseconds
deadline= margin=0      # D and G; no deadline: disarmed
asked=0 busy=0          # SIGQUIT was sent; the last look found something alive, or could not see
searched=0              # when servers were last looked for by their working folder
held=                   # file descriptor 5 is the data folder
report=                 # what was done, for the log
postmaster=             # its pid, if it was found
children=               # the pids of its children, once they are suspended
spared=                 # the postmaster's pid, if it may finish its shutdown
agent= agent_start=     # the agent's pid and start time
attended=0              # when the agent was last found alive
declare -A prey=()      # pid -> start time, of all that is to die
declare -A parent=()    # pid -> parent, of one look
device= driver=         # file descriptor 6 is this hardware watchdog
period=0 requested=0    # its timeout, and the one it was asked for, in seconds
fed=0 planned=          # when its last keepalive was written; the command that it was set for
watchdog=closed         # the fourth word of the answer

say() { printf '%s %s [%s] %s\n' "${EPOCHSECONDS}" guard "$$" "$*"; }

# If /proc/uptime cannot be read, the wall clock tells how much time has passed. It may be set back meanwhile; that costs one step.
now() {
    local up rest wall=${EPOCHREALTIME/./}
    if read -r up rest </proc/uptime; then
        now=$(( 10#${up%.*} * 1000 + 10#${up#*.} * 10 ))
    elif [[ -n $now ]] && (( wall > glanced )); then
        now=$(( now + (wall - glanced) / 1000 + 1 ))
    fi
    glanced=$wall
}

# Fills comm, state, ppid, start from /proc/PID/stat; fails if the process is gone or a zombie. The name may hold anything,
# so it ends at the last parenthesis.
look() {
    local line rest
    if ! read -r line <"/proc/$1/stat"; then
        # Reading takes a descriptor, which may be lacking; seeing that it is there does not. Then known prey counts as alive.
        start=${prey[$1]} ppid=0 comm=
        [[ -n $start && -e /proc/$1 ]]
        return
    fi
    rest=${line##*) } comm=${line#*(} comm=${comm%)*}
    local -a f=($rest)
    state=${f[0]} ppid=${f[1]} start=${f[19]}
    [[ $state != [ZXx] ]]
}

# Whether that very process lives: its pid may have passed to another since it was seen.
is_prey() { look "$1" && [[ $start == "${prey[$1]}" ]]; }

slay() { is_prey "$2" && kill -"$1" "$2"; }

# Ours may be a script that runs "postgres"; and some units start the server as "postmaster".
is_server() { [[ $comm == "$name" || $comm == postgres || $comm == postmaster ]]; }

# By name, or by the folder that was there when the deadline was given: it may have been moved, or its parent be locked.
works_here() { [[ $1/cwd -ef $data || $1/cwd -ef /proc/$$/fd/5 ]]; }

# Holds on to the folder as it is now. Before the first answer: if the disk hangs already, there is none, and this node does not lead.
hold() {
    [[ -n $held || ! -d $data ]] || { exec 5<"$data" && held=1; }
}

# Looks at every process of this user; adds to the prey all who descend from it. Sets busy to whether any of the prey lives.
# "scan all" first adds the servers that work in the data folder. That asks the disk, and if it hangs, so does this.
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
        # Without a descriptor /proc seems empty, so what was not seen is looked at by itself.
        if [[ ${seen[$pid]} == "${prey[$pid]}" ]] || is_prey "$pid"; then busy=1; else unset "prey[$pid]"; fi
    done
    look $$ || busy=1
    if [[ $1 == all ]]; then now; searched=$now; fi
}

# Sets named to the pid in postmaster.pid, and fails unless that is a living server. Single-user mode writes a minus sign.
peek() {
    read -r named <"$data/postmaster.pid" || return 1
    named=${named#-}
    [[ $named == [0-9]* ]] && look "$named" && is_server
}

# Called with each deadline, because there may be no free descriptor when the time has come. It reads the disk only if no postmaster
# is known. It never scans: on a busy server a scan can take longer than the lease.
note_postmaster() {
    [[ -n $postmaster ]] && is_prey "$postmaster" && return
    postmaster=
    peek && works_here "/proc/$named" && postmaster=$named prey=([$named]=$start)
}

# This is the only step that must be complete by D, so it uses as little CPU time as possible. A process with a pending SIGSTOP
# executes no further instruction. SIGQUIT would not do, from here or from the postmaster: thousands of exiting backends take the CPU
# from the sender before it has reached the last one. A suspended postmaster reaps no child, so none of these pids can be reused.
suspend_server() {
    children=
    [[ -n $postmaster ]] && slay STOP "$postmaster" || return 1
    IFS= read -r children <"/proc/$postmaster/task/$postmaster/children"
    kill -STOP $children
    now
    report+=" suspended at $now"
}

# Whether the suspended server can never commit again: it has accepted a shutdown request, and only processes that run no SQL are
# left. Titles are matched at their end, which no client can choose. Any doubt means no.
is_finishing() {
    local pid title program
    local -a lock
    local harmless='^postgres: (.*: )?(checkpointer( performing shutdown checkpoint)?|logger|stats collector|io worker [0-9]+'
    harmless+='|archiver( (archiving|last was|failed on) [0-9A-F][0-9A-Za-z.]*)?|walsender .* streaming [0-9A-F]+/[0-9A-F]+)$'
    [[ -n $children ]] && read -r -d '' program <"/proc/$postmaster/cmdline" || return 1
    for pid in $children; do
        title=unreadable
        read -r -d '' title <"/proc/$pid/cmdline"
        # An exiting process has no title. A new connection has the postmaster's until it is admitted, and none is admitted now.
        [[ -z $title || $title == "$program" || $title =~ $harmless ]] || return 1
    done
    mapfile -t lock <"$data/postmaster.pid" && [[ ${lock[0]} == "$postmaster" && ${lock[7]} == stopping ]]
}

# Killing this server would prevent nothing, and would cost a crash recovery.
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
        # The postmaster passes the signal on, in case the list was unreadable or lacks a child that was just being forked.
        kill -QUIT $children "$postmaster"
        kill -CONT "$postmaster"
        report+=" quit:$postmaster"
        # Descendants, such as an archive_command, can be recognized only while their parents live.
        scan
        kill -CONT $children
    else
        scan all
        for pid in "${!prey[@]}"; do
            [[ -n ${prey[${parent[$pid]:-0}]} ]] || { slay QUIT "$pid" && report+=" quit:$pid"; }
        done
    fi
    asked=1
    # The agent has stopped PostgreSQL itself, and may only be waiting for the store. Otherwise it has to disarm, or the machine is reset.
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

# "V" before the close stops the device's timer. If the guard is killed, the timer goes on.
close_device() {
    [[ -z $device ]] || { printf V >&6; exec 6>&-; }
    device= planned= period=0 requested=0 watchdog=${1:-closed}
}

# Sets period to the timeout that the device has afterwards: it may round, or have a fixed one.
set_period() {
    local patience
    requested=$1 period=
    if [[ $driver == testing ]]; then printf 'Ctimeout=%d\n' "$1" >&6 && period=$1; return; fi
    # If perl hangs, PostgreSQL must still be asked to quit at D - G.
    patience=$(( deadline - margin - now ))
    printf -v patience '%d.%03d' $(( patience / 1000 )) $(( patience % 1000 ))
    # WDIOC_SETTIMEOUT, or else WDIOC_GETTIMEOUT, which has another number on PowerPC.
    read -r -t "$patience" period < <(exec perl -e '$t = pack "i", shift;
        ioctl(STDIN, 0xC0045706, $t) || ioctl(STDIN, 0x80045707, $t) || ioctl(STDIN, 0x40045707, $t) or exit 1;
        print unpack("i", $t), "\n"' "$1" <&6)
    (( $? <= 128 )) || kill -KILL $!
    (( period > 0 ))
}

# Opens the device, and gives it a timeout that ends by D - G/4. Arguments: W LEAST DRIVER DEVICE.
set_device() {
    local path room seconds
    printf -v path %b "$4"
    [[ $path == "$device" && $3 == "$driver" ]] || close_device
    now
    [[ -n $path && $planned != "$deadline $*" ]] && (( now < deadline - margin )) || return
    if [[ -z $device ]]; then
        # Opened for writing, a missing device would become a file.
        [[ -c $path || -p $path ]] && exec 6<>"$path" || { watchdog=unopened; return; }
        device=$path driver=$3
    fi
    room=$(( (deadline - margin / 4 - now) / 1000 )); (( room < 1 )) && room=1
    seconds=$(( $1 < room ? $1 : room ))
    # The room varies with the time that a renewal takes; one second more of it is not worth a fork.
    if (( ! period || period > room || seconds != requested && (seconds == $1 || seconds > requested + 1) )); then
        set_period "$seconds" || { close_device unset; return; }
        (( period <= room )) || { close_device long; return; }
        (( period >= seconds || period >= $2 )) || { close_device short; return; }
    fi
    planned="$deadline $*" watchdog=$period fed=0
    feed
}

# Writes keepalives for as long as the reset that follows the last one comes by D - G/4. That is after the kill at D - G/2, so
# an agent that lives has time to stop PostgreSQL and disarm. May shorten wait, to be there for the last one.
feed() {
    [[ -n $device ]] || return
    now
    local left=$(( deadline - margin / 4 - period * 1000 - now ))
    (( left >= 0 )) || return
    if (( now - fed >= 1000 || period < 4 || left < 300 )); then printf 1 >&6; fed=$now; fi
    if (( left > 30 && wait > left - 20 )); then wait=$(( left - 20 )); fi
}

# Sets lead to how long before D the server is suspended: one millisecond for each child, at least G and at most 2 G. Until D - 2 G
# the agent may still renew the lease. Before that time nothing is counted, so a healthy primary pays nothing for this.
set_lead() {
    local -a pids=()
    lead=$(( 2 * margin ))
    (( now >= deadline - lead )) || return
    [[ -z $postmaster ]] || read -r -a pids <"/proc/$postmaster/task/$postmaster/children"
    (( ${#pids[@]} >= lead )) || lead=$(( ${#pids[@]} > margin ? ${#pids[@]} : margin ))
}

# One step of what the time asks for. Sets wait, in milliseconds.
act() {
    now
    if [[ -z $deadline ]]; then wait=1000; return; fi
    set_lead
    if (( now < deadline - lead )); then
        # Not one long sleep: timers stand still while the machine sleeps, this clock does not.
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
    # Not before all are dead: a log on a disk that hangs would hold up the killing.
    if (( ! busy )) && [[ -n $report ]]; then report_kill; fi
}

# An operator whose server is killed at each start does not know of the guard's own log, so the system log is written too.
report_kill() {
    say "deadline $deadline:$report; none lives at $now"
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
        ping) agent=$3 agent_start=$4 attended=$now; answer ok "$n" ;;
        quit) answer ok "$n"; leave ;;
        *) answer no "$n" ;;
    esac
}

leave() {
    close_device
    say "leaving"
    if [[ $dir/commands -ef /proc/$$/fd/3 ]]; then rm -f "$dir/commands" "$dir/answers" "$dir/pid"; fi
    exit 0
}

# A guard whose fifo is gone cannot be reached; while it guards something it stays: until a minute past D, by when an agent that was
# about to start a server has done so or is gone, or until the folder is gone and nothing works in what it was. Before D it does not
# ask: the disk may hang.
abandoned() {
    now
    [[ -z $deadline ]] || (( now > deadline && ! busy )) || return 1
    ! [[ $dir/commands -ef /proc/$$/fd/3 ]] || return 1
    [[ -n $deadline ]] || return 0
    if [[ ! -d $data ]]; then scan all; (( ! busy )); return; fi
    (( now > deadline + 60000 ))
}

# A living agent may be frozen just before it starts a server, so the guard stays for as long as that process exists, and a minute
# longer for a server that it has already forked. After that, only an operator starts one.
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
# This needs RLIMIT_NICE (LimitNICE in the systemd unit). With autogroup scheduling only the priority of the session counts.
priority=normal
if renice -n -20 -p $$ &>/dev/null; then priority=high; { echo -20 >/proc/$$/autogroup; } 2>/dev/null; fi
printf '%s %s\n' "$$" "$start" >"$dir/pid.new" && mv -f "$dir/pid.new" "$dir/pid" || exit 1
# What bash itself complains of would be written to the log, and that disk may hang.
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
        line+=$piece        # half a line at the end of the wait; the rest follows
        (( term )) && [[ -z $deadline ]] && leave
        term=0
        if abandoned || orphaned; then leave; fi
    fi
done
