# shellcheck shell=bash
# Prints the same with Kubo and with the embedded node. Both have the key `site` from one file; other addresses are hidden.
hide() { sed -E 's/\b(k51|k2k|kzw|12D|16U|Qm)\w{40,}/\1/g'; }
try() { echo "\$ $*"; ipfs "$@" 2>&1 || echo "status $?"; }
mkdir -p site; echo one >site/a; ONE=$(ipfs add -rQ site); TWO=$(echo two | ipfs add -Q --cid-version=1)
{
try key gen plain
try key gen -t rsa -s 2048 old
try key gen -t secp256k1 --ipns-base b58mh --enc=json coin
try key list -l
try name publish --allow-offline -Q "$ONE"
try name publish --allow-offline -k old "$TWO"
} | hide
try name resolve
try key gen plain
try key gen self
try key gen -t dsa other
try name publish --allow-offline -k nobody "$ONE"
try name publish --allow-offline -k site -t 1h --ttl 2h "$ONE"
try name publish --allow-offline -k site -t 1h --ttl 10s --enc=json "/ipfs/$ONE"
try name resolve -s "/ipns/$(<site.id)/a"
echo "$TWO" | try name publish --allow-offline -k "$(<site.id)" --sequence 9
try name publish --allow-offline -k site --sequence 9 "$ONE"
try key rename site plain
try key rename site self
try key rename nobody other
try key rename site blog
try key rename -f --enc=json blog plain
try name resolve -n -r=false "$(<site.id)"
try key rm self
try key rm site
try key rm -l --ipns-base base32 plain
try key rm old coin
try key ls
