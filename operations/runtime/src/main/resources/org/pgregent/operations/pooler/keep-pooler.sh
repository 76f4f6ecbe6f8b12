# shellcheck shell=dash
# Runs the included PgBouncer for as long as it leads to the primary. It outlives the agent, so that a restart of the agent
# disconnects no client. PgBouncer is stopped otherwise, because libpq tries the next host only if the port is closed.
#
# Arguments: the programs pgbouncer and psql, and the port. The working directory has the configuration and the socket.
#
# While all is well, the agent rewrites the file "confirmed" every second. If it does not, this script asks the primary itself,
# through PgBouncer. Rounds are counted instead of seconds, so that a frozen machine does not look like a lost primary.

pgbouncer=$1 psql=$2 port=$3
pid= seen= count= unconfirmed=0 failed=0 limit=30 exits=0

stop() {
    kill -KILL "$pid" 2>/dev/null
    wait "$pid" 2>/dev/null
    echo "$(date '+%F %T %Z') pgregent stopped PgBouncer, because $1"
    exit
}
trap 'stop "it was asked to"' TERM

query() { timeout "$1" "$psql" -XqAtw -F ' ' -h "$PWD" -p "$port" -U "$2" -d "$3" -c "$4" 2>/dev/null; }

while [ -e pgbouncer.ini ]; do
    if [ -n "$pid" ] && kill -0 "$pid" 2>/dev/null; then
        exits=0
    else
        # The agent starts this script again, after it has checked the program and the port.
        [ $((exits += 1)) -le 3 ] || exit 1
        setpriv --pdeathsig KILL -- "$pgbouncer" "$PWD/pgbouncer.ini" &
        pid=$!
    fi
    sleep 1 &
    second=$!

    if read -r stamp seconds role rules <confirmed && [ "$stamp" != "$seen" ]; then
        seen=$stamp limit=$seconds unconfirmed=0 failed=0 count=
    elif [ $((unconfirmed += 1)) -lt 3 ]; then
        failed=$((failed + 1))
    else
        case $(query 0.8 pgregent_pooler pgregent_probe 'SELECT * FROM pgregent_pooler.state()') in
            "$role $rules") failed=0 ;;
            "$role "*) failed=$((failed + 1)) why="pg_hba.conf has changed, and the agent has not passed that on" ;;
            standby*) stop "its server is no longer the primary" ;;
            *)
                # A pooler that is full or overloaded fails the probe too, but it still completes transactions.
                before=$count count=$(query 0.5 pgbouncer pgbouncer 'SHOW TOTALS' | sed -n 's/^total_xact_count //p')
                if [ "${count:-0}" -gt "${before:-${count:-0}}" ]; then failed=0; else failed=$((failed + 1)); fi
                why="it has not reached a primary for $limit s"
                ;;
        esac
        # An agent that died during a drain has left PgBouncer paused. This signal means RESUME.
        [ $failed != $((limit - 3)) ] || kill -USR2 "$pid"
        [ $failed -lt "$limit" ] || stop "$why"
    fi
    wait $second
done
stop "its configuration was removed"
