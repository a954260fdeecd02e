#!/bin/sh
# Makes the peer's folder at the first start, then becomes cluster-service. CLUSTER_… variables count for both.
set -euf
folder=$IPFS_CLUSTER_PATH
has_peer() { [ -e "$1/service.toml" ] || [ -e "$1/service.json" ]; }
# Prints the folder of the host that is mounted at $1, if there is one.
mounted_at() { awk -v at="$1" '$5 == at { print $4 }' /proc/self/mountinfo; }

if [ "$(id -u)" = 0 ] && id ipfs >/dev/null 2>&1; then
    # Some files can belong to root: a folder that Docker created on the host for a volume, and what was written by commands
    # that ran in the container. Give them to the user ipfs, or the peer could not write them. That fails for files that are
    # mounted read-only, which the peer only has to read.
    mkdir -p "$folder"
    find "$folder/" ! -user ipfs -exec chown -h ipfs:ipfs {} + 2>/dev/null || true
    exec setpriv --reuid=ipfs --regid=ipfs --init-groups "$0" "$@"
fi

# Go's image splits all arguments into words, so people write "daemon --bootstrap …" as one string. The later arguments of
# other commands stay whole, because they can be names of files.
case " $* " in
*[[:space:]]daemon[[:space:]]*) set -- $* ;;
"  ") ;;
*) first=$1 && shift && set -- $first "$@" ;;
esac

if ! has_peer "$folder"; then
    if has_peer "$folder/ipfs-cluster"; then
        # The volume was mounted at /data before. The configuration moves last, so that the next start finishes the rest.
        echo "moving the peer's files from $folder/ipfs-cluster to $folder" >&2
        find "$folder/ipfs-cluster" -mindepth 1 -maxdepth 1 ! -name service.toml ! -name service.json -exec mv -t "$folder" {} +
        find "$folder/ipfs-cluster" -mindepth 1 -maxdepth 1 -exec mv -t "$folder" {} +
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
