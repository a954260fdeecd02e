#!/bin/bash
# Writes the folder for one consensus: `unshare -rnpf bash write.sh crdt`, with the programs of 0.4.0 and `ipfs` in PATH.
set -euo pipefail
out=$PWD/$1 HOME=$(mktemp -d); cd; ip link set lo up
export CLUSTER_MDNSINTERVAL=0 CLUSTER_ENABLEPORTMAPPING=false CLUSTER_PEERNAME=old IPFS_NS_MAP=acme.example:/ipfs/bafkqaaa IPFS_TELEMETRY=off
ctl() { cluster-ctl "$@"; }
note() { jq -n --arg key "$1" --arg value "$2" '{($key): $value}' >>noted; }
soon() { for _ in {1..300}; do "$@" && return; sleep 0.2; done; false; }
cluster-service -c peer init --ipfs embedded --consensus "$1"
key=$(printf '08011240%064d3B6A27BCCEB6A42D62A3A8D02A6F0D73653215771DE243A63AC048A18B59DA29' 0 | basenc -d --base16 | base64 -w0)
echo "{\"id\":\"12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN\",\"private_key\":\"$key\"}" >peer/identity.json
cluster-service -c peer daemon & peer=$!
printf plain >plain; soon ctl add -Q --wait plain; cid=$(ctl add -Q plain)
ipfs init --profile=test; ipfs daemon >kubo.log & kubo=$!
soon grep -q 'is ready' kubo.log
for name in shared unshared; do
    ipfs key gen $name >$name.key; note $name "/ipns/$(<$name.key)"
    ipfs --offline name publish --key $name --allow-offline --resolve=false --lifetime 876000h "$cid"; ipfs name get "$(<$name.key)" >$name
done
curl -fsS -X PUT -H 'Content-Type: application/vnd.ipfs.ipns-record' --data-binary @shared "127.0.0.1:8080/routing/v1/ipns/$(<shared.key)"
has_root() { ctl files ls | grep "$(files stat --hash /)"; }
files() { ipfs --api /ip4/127.0.0.1/tcp/9095 ${CLUSTER_TOKEN:+--api-auth=bearer:$CLUSTER_TOKEN} files "$@"; }
for who in acme beta operator; do (
    if [ $who != operator ]; then
        ctl tenant create $who --max-bytes 1MB
        export CLUSTER_TOKEN=$(ctl token create --tenant $who --scope admin); note "$who token" "$CLUSTER_TOKEN"
    fi
    printf $who >own; ctl add --wait own; ctl pin add --wait "$cid"; ctl pin add --follow --wait "/ipns/$(<shared.key)"
    printf $who-gone >gone; ctl pin rm --no-status "$(ctl add -Q gone)"
    for version in 1 2; do mkdir -p site; printf $who-$version >site/index.html; note "$who site" "$(ctl publish blog site)"; done
    printf $who-file | files write -e /file; soon has_root
    note "$who pins" "$(ctl pin ls | cut -d' ' -f1 | LC_ALL=C sort)"
) done
ctl name domain add --tenant acme blog acme.example
note "acme bytes" "$(curl -fsS 127.0.0.1:9094/tenants/acme | jq .bytes)"
kill $peer $kubo; wait
# As if the peer had stopped before it could pass this one on.
cp unshared "peer/ipns-records/$(<unshared.key)"
mkdir -p "$out/peer"; cp -r peer/{store,blocks,ipns-records} "$out/peer"; jq -s add noted >"$out/noted.json"
ls peer; rm -r "$HOME"
