# shellcheck shell=bash
# The machines on which `run` follows a page, and the functions for the page's `<!-- test: … -->` comments.
# Each machine has its own network, host name and home folder, so the programs run with their default settings.

: "${_work:?}"
REPOSITORY=$(realpath "$(dirname "$0")/../..")
export REPOSITORY
export PATH=$_work/bin:$PATH:/usr/sbin
mount -t tmpfs none /run
mkdir "$_work/bin"
ip link add lan type bridge
ip link set lan up
for _program in "$(realpath "$PROGRAMS")"/cluster-{service,ctl,follow} "$(realpath "$IPFS_BIN")=ipfs" "$(command -v curl)"; do
    _name=$(basename "${_program#*=}")
    # shellcheck disable=SC2016 # The wrapper expands them.
    printf '#!/bin/sh\nexec nsenter --net="/run/$MACHINE.net" --uts="/run/$MACHINE.uts" %q "$@"\n' "${_program%=*}" >"$_work/bin/$_name"
    chmod +x "$_work/bin/$_name"
done
unset "${!CLUSTER_@}" "${!IPFS_@}" "${!XDG_@}"
declare -A _daemons=()

# Continues in the home folder of a machine, and creates it at its first use. `a` has the address 10.0.0.1, `b` 10.0.0.2.
on() {
    export MACHINE=$1 HOME=$_work/$1
    if mkdir "$HOME" 2>/dev/null; then
        touch "/run/$1".{net,uts}
        unshare --net="/run/$1.net" --uts="/run/$1.uts" hostname "$1"
        ip link add "to-$1" master lan up type veth peer name eth0 netns "/run/$1.net"
        nsenter --net="/run/$1.net" sh -ec "ip link set lo up; ip link set eth0 up; ip address add 10.0.0.$((36#$1 - 9))/24 dev eth0"
    fi
    cd "$HOME" || return
}

# Repeats shell commands until they succeed, for at most five minutes.
eventually() {
    local deadline=$((SECONDS + 300)) status
    while true; do
        # Not `if (…)`, in which errexit would be ignored.
        set +e
        (set -e && eval "$1") >"$_work/output.log" 2>&1 </dev/null
        status=$?
        set -e
        [ "$status" != 0 ] && [ "$SECONDS" -lt "$deadline" ] || return "$status"
        sleep 0.5
    done
}

# Requires that the last block printed a line which matches an extended regular expression.
shows() { grep -qE -- "$1" "$_work/output.log"; }

# Prints what the last block printed.
output() { cat "$_work/output.log"; }

# Starts a peer, a follower or Kubo, and waits until it is ready. Sets PID.
start() {
    local log
    log=$(mktemp "$_work/$MACHINE-XXX.log")
    eval "exec env $1" >"$log" 2>&1 </dev/null &
    PID=$!
    [[ $1 == *ipfs\ daemon* ]] || _daemons[$MACHINE]=$PID
    eventually "grep -qi 'is ready' $log || ! kill -0 $PID"
    kill -0 "$PID"
}

# Stops the machine's latest peer or follower, by default as Ctrl-C would, and waits for its end.
stop() {
    kill "-${1:-TERM}" "${_daemons[$MACHINE]}"
    wait "${_daemons[$MACHINE]}" || [ "${1:-}" = KILL ]
}

# Starts a cluster with embedded nodes on these machines, and continues on the first. INIT has more flags for its `init`.
cluster() {
    local first=$1 machine token
    on "$first"
    eval "cluster-service init --ipfs embedded ${INIT:-}"
    start "cluster-service daemon"
    for machine in "${@:2}"; do
        token=$(cluster-ctl peers invite)
        on "$machine"
        cluster-service init --ipfs embedded --join - <<<"$token"
        start "cluster-service daemon"
        on "$first"
    done
    eventually "[ \$(cluster-ctl health metrics freespace | wc -l) = $# ]"
}

# Mounts an empty file system of 200 MB on each of these folders below /mnt.
disks() {
    local folder
    findmnt --source manual --mountpoint /mnt >/dev/null || mount -t tmpfs manual /mnt
    for folder; do mkdir -p "$folder" && mount -t tmpfs -o size=200m none "$folder"; done
}
