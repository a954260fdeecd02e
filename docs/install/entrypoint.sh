#!/bin/sh
# Makes the peer's folder at the first start, then becomes cluster-service. CLUSTER_… variables count for both.
set -euf
folder=$IPFS_CLUSTER_PATH
has_peer() { [ -e "$1/service.toml" ] || [ -e "$1/service.json" ]; }
# Prints the folder of the host that is mounted at $1, if there is one.
mounted_at() { awk -v at="$1" '$5 == at { print $4 }' /proc/self/mountinfo; }

# Prints the folders of the store and of the embedded node, and the disks, one a line, from the variables, the arguments and the configuration.
node_folders() {
    {
        printf '%s\n' "${CLUSTER_EMBEDDED_FOLDER:-}" "${CLUSTER_FJALL_FOLDER:-}" "${CLUSTER_SLED_FOLDER:-}"
        {
            printf '%s\n' "${CLUSTER_EMBEDDED_DISKS:-}"
            printf '%s\n' "${1:-}" | tr ' ' '\n'
            [ $# = 0 ] || shift
            printf '%s\n' "$@"
        } | awk 'NR == 1 || last == "--disk" || sub(/^--disk=/, "") { print } { last = $0 }' | tr , '\n'
        quoted="\"[^\"]*\"|'[^']*'"
        cat "$folder/service.toml" "$folder/service.json" 2>/dev/null | grep -Eo "$quoted|#.*|[]:=[]|[[:alnum:]_]+" | awk '
            /^#/ { next }
            /^[:=]$/ { wanted = last == "disks" || last == "folder"; next }
            $0 == "[" { in_list = wanted; next }
            $0 == "]" { in_list = wanted = 0; next }
            { last = /^["\047]/ ? substr($0, 2, length($0) - 2) : $0; if (wanted) print last; wanted = in_list }'
    } | sed -e 's|=[^/=]*$||' -e 's/^ *//' -e 's/ *$//' -e '/^$/d'
}

# Gives a disk to the user ipfs, with the peer's files on it, but not with what else it has.
give_disk() {
    existing=$1
    until [ -e "$existing" ]; do existing=$(dirname "$existing"); done
    if [ "$(stat -Lc %d "$existing")" != "$(stat -c %d /)" ]; then
        mkdir -p "$1" || return
    elif [ ! -d "$1/packs" ] && [ -n "$(ls -A "$1")" ]; then
        # The peer can write its configuration, and must not get a folder of the system that way.
        return
    fi
    chown ipfs:ipfs "$1"
    # The generations of a store have numbers as names.
    generations=$([ ! -e "$1/CURRENT" ] || find "$1/" -mindepth 1 -maxdepth 1 ! -name '*[!0-9]*' -printf '%f\n')
    for name in packs cluster-disk index index.old known-disks LOCK CURRENT $generations; do
        find "$1/$name" ! -user ipfs -exec chown -h ipfs:ipfs {} +
    done
}

if [ "$(id -u)" = 0 ] && id ipfs >/dev/null 2>&1; then
    # Some files can belong to root: a folder that Docker created on the host for a volume, and what was written by commands
    # that ran in the container. Give them to the user ipfs, or the peer could not write them. That fails for files that are
    # mounted read-only, which the peer only has to read.
    mkdir -p "$folder"
    find "$folder/" ! -user ipfs -exec chown -h ipfs:ipfs {} + 2>/dev/null || true
    node_folders "$@" | while IFS= read -r disk; do
        case $disk in /*) ;; *) disk=$folder/$disk ;; esac
        # A disk that hangs must not keep the peer from starting with the others.
        { give_disk "$disk" || true; } 2>/dev/null &
        tenths=0
        while kill -0 $! 2>/dev/null && [ $((tenths += 1)) -le 100 ]; do sleep 0.1; done
        [ "$tenths" -le 100 ] || echo "$disk is slow: its files go to the user ipfs in the background" >&2
    done
    exec setpriv --reuid=ipfs --regid=ipfs --init-groups "$0" "$@"
fi

# Go's image splits all arguments into words, so people write "daemon --bootstrap …" as one string. The later arguments of
# other commands stay whole, because they can be names of files.
# shellcheck disable=SC2048,SC2086
case " $* " in
*[[:space:]]daemon[[:space:]]*) set -- $* ;;
"  ") ;;
*) first=$1 && shift && set -- $first "$@" ;;
esac

if ! has_peer "$folder"; then
    if has_peer "$folder/ipfs-cluster"; then
        # The volume was mounted at /data before. The configuration moves last, so that the next start finishes the rest.
        echo "moving the peer's files from $folder/ipfs-cluster to $folder" >&2
        find "$folder/ipfs-cluster" -mindepth 1 -maxdepth 1 ! -name service.toml ! -name service.json -exec mv -v --backup=numbered -t "$folder" {} + >&2
        find "$folder/ipfs-cluster" -mindepth 1 -maxdepth 1 -exec mv -v --backup=numbered -t "$folder" {} + >&2
        rmdir "$folder/ipfs-cluster"
    elif [ -n "$(mounted_at "${folder%/*}")" ] && mounted_at "$folder" | grep -Eq '/[0-9a-f]{64}/_data$'; then
        # Docker has put an unnamed volume over the peer's folder. A new peer would start in it, in place of the user's.
        echo "the volume at ${folder%/*} is hidden by an empty one: mount it at $folder instead, and its peer is kept" >&2
        exit 1
    else
        # Docker cannot publish a port that listens on loopback. In service.toml the address can be changed later.
        gateway=CLUSTER_GATEWAY_LISTENMULTIADDRESS=${CLUSTER_GATEWAY_LISTENMULTIADDRESS:-/ip4/0.0.0.0/tcp/8080}
        case " $* " in *" init "*) exec env "$gateway" cluster-service "$@" ;; esac
        # Standard input and output belong to the command that follows, such as `state export`.
        env "$gateway" cluster-service init --consensus "${IPFS_CLUSTER_CONSENSUS:-crdt}" --ipfs "${IPFS_CLUSTER_IPFS:-kubo}" </dev/null >&2
    fi
fi
exec cluster-service "$@"
