# shellcheck shell=sh
# Kubo's image runs this before each start. The image opens Kubo's RPC to the whole network. Instead, serve it on a socket
# for the peer, and on loopback for the image's health check.
rm -f "$IPFS_PATH/rpc.sock" "$IPFS_PATH/api" # a Kubo that was killed leaves them behind
ipfs config --json Addresses.API "[\"/ip4/127.0.0.1/tcp/5001\", \"/unix$IPFS_PATH/rpc.sock\"]"
