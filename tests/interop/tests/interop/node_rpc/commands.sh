# shellcheck shell=bash disable=SC2086 # The variables hold CIDs.
# Each line must succeed, and print the same with Kubo and with the embedded node. `ipfs` is Kubo's command line. `rpc` is
# curl, which shows the JSON itself and starts faster. With `refused`, only the status must agree.
refused() { test "$(rpc "$@" -o /dev/null -w '%{http_code}')" = 500; }
mkdir -p site/deep/empty many; echo hello >site/a.txt; cp site/a.txt 'site/deep/é <b>'; : >site/nil; seq 9000 >site/deep/long
ln -s a.txt site/link; echo long >"site/$(printf 'n%.0s' {1..150})"; for n in {1..60}; do echo $n >many/$n; done
LOST=bafkreigaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
# A new Kubo has pinned the empty folder.
mkdir empty; ipfs add -rQ empty

# Adding
SITE=$(ipfs add -rQ --chunker=size-9000 site) && echo $SITE
V1=$(ipfs add -rQ --cid-version=1 --inline --chunker=size-9000 site) && echo $V1
MANY=$(ipfs add -rQ --max-directory-links=4 --max-hamt-fanout=8 many) && echo $MANY
DATED=$(ipfs add -rQw --cid-version=1 --mode=0750 --mtime=1500000000 --mtime-nsecs=42 site) && echo $DATED
ipfs add -rq --mode=$((1 << 23 | 04644)) site/deep site/a.txt
chmod 640 site/a.txt; ipfs add -q --mtime=-5 --preserve-mode site/a.txt
rpc 'add?mode=0700' -F 'file=a;filename=x%2Fy%2Fa' -F 'file=b;filename=x%2Fyz%2Fb' | grep -o 'Qm\w*'
for options in mtime-nsecs=5 'mtime=1&raw-leaves=true'; do rpc "add?$options" -F file=@site/a.txt; done

# Putting
ipfs block put site/a.txt site/nil
ipfs block put --pin --mhtype=sha2-512 --mhlen=24 --cid-base=base36 <site/a.txt
for options in format=v0 f=protobuf format=cbor cid-codec={git-raw,0x71,nothing} mhtype={identity,blake2b-256} 'mhtype=blake3&mhlen=100' 'f=v0&cid-codec=json'; do rpc "block/put?$options" -F file=@site/a.txt; done
for options in mhlen={4,33} mhtype={md5,nothing} 'f=v0&mhtype=sha1'; do refused "block/put?$options" -F file=@site/a.txt; echo $?; done
head -c 2097153 /dev/zero >big; refused block/put -F file=@big && ipfs block put --allow-big-block big
printf '%s\n' '{"zz":[1,-2,65536,9223372036854775807,1.0,0.1,-0.0,1e21,562949953421312.25,2.98023223876953125e-8,1.5e-7,2.2250738585072011e-308,null,true],"aaa":{"y":{},"x":[]},"b":"é\b\n\"<\u2028\ud83d\ude00"}' >plain
echo '{"site":{"/":"'$SITE'"},"in":{"list":[5,{"/":"'$V1'"}]},"bytes":{"/":{"bytes":"aGk"}},"no":{"/":1}}' >linking
DOC=$(ipfs dag put --pin linking) && echo $DOC
TEXT=$(ipfs dag put --store-codec=dag-json --hash=sha3-256 <linking) && echo $TEXT
for codec in dag-cbor dag-json cbor json; do cid=$(rpc "dag/put?store-codec=$codec" -F file=@plain | cut -d'"' -f6); echo $cid; rpc "dag/get?arg=$cid&output-codec=json"; done
ipfs dag put --input-codec=json plain linking
ipfs dag put --input-codec=raw --store-codec=dag-json site/a.txt
echo '{"Links":[{"Hash":{"/":"'$SITE'"},"Name":"z","Tsize":0},{"Hash":{"/":"'$V1'"}}]}' >pb; PB=$(ipfs dag put --store-codec=dag-pb pb) && echo $PB && ipfs dag get $PB
rpc block/get?arg=$PB | rpc dag/put?input-codec=dag-pb -F file=@-
echo '{"payload":"AXESIIlVZVHDkmZ5zFLHLhgqVhkFakcnQJ7pOibQWtcnyhH0","signatures":[{"protected":"eyJhbGciOiJFZERTQSJ9","signature":"-_9J","header":{"kid":"a"}}]}' >jws
echo '{"ciphertext":"3XqLW28NHP-raqW8vMfIHOzko4N3IRaR","iv":"PSWIuAyO8CpevzCL","protected":"e30","tag":"WZAMBblhzDCsQWOAKdlkSA","recipients":[{"encrypted_key":"AQI"}]}' >jwe
for cid in $(ipfs dag put --store-codec=dag-jose jws jwe); do echo $cid; rpc dag/get?arg=$cid; done
for bytes in '\xa2\x61b\x01\x61a\x02' '\xf9\x3e\x00' '\xfa\x3f\xc0\x00\x00' '\x1b\xff\xff\xff\xff\xff\xff\xff\xff' '\x62\xff\xfe' '\xf7'; do printf %b $bytes | rpc 'dag/put?input-codec=dag-cbor' -F file=@-; done
for text in '' '[1}' '1 2' '{"a":1,"a":2}' '{"/":"nothing"}' 1e999 99999999999999999999; do echo "$text" | refused dag/put -F file=@-; echo $?; done
for codec in raw json cbor dag-pb dag-jose nothing; do refused "dag/put?store-codec=$codec" -F file=@linking; echo $?; done

# Files
ipfs cat $SITE/a.txt /ipfs/$V1/deep/../a.txt ipfs://$MANY/42 $DOC/site/link $SITE/nil
ipfs cat $SITE/deep/long | cmp - site/deep/long
ipfs cat --offset=9000 --length=20 $SITE/a.txt $V1/deep/long
printf '%s\n' $SITE/a.txt $MANY/7 | ipfs cat -o 4 -l 3
! ipfs cat $SITE
! ipfs --offline cat $LOST
for query in $SITE/{no,no/a} $MANY/no nothing /ipfs $SITE/a.txt\&{offset=-1,length=-1,offset=99,length=0}; do rpc "cat?arg=$query"; done
rpc "cat?arg=$SITE/a.txt" -o /dev/null -D - | tr '[:upper:]' '[:lower:]' | grep -E '^(content-type|x-content-length|x-stream-output):' | sort
ipfs get -o got $V1 && diff -r --no-dereference got site && find got -printf '%p %m\n' | sort
ipfs get -o dated $DATED && find dated -printf '%p %m %T@\n' | sort
ipfs get $MANY && diff -r $MANY many
ipfs get -C -l 1 $SITE/deep/long && zcat long.gz | cmp - site/deep/long
ipfs get -aC $SITE/deep/ && tar tzf deep.tar.gz
for query in compress=true 'C=true&l=10'; do rpc "get?arg=$SITE&$query"; done

# Listing
ipfs ls -v $SITE $V1/deep $MANY $SITE/deep/long $SITE/deep/empty $DOC
ipfs ls -l $DATED/site
ipfs ls --stream $MANY | sort
for query in $SITE $V1/a.txt "$V1&resolve-type=false&size=false" "$V1/deep&stream=true"; do rpc "ls?arg=$query"; done
ipfs refs $SITE $MANY
ipfs refs -re $DOC
ipfs refs -ru --format='<linkname>: <dst>' --cid-base=base32 $SITE $TEXT $MANY
ipfs refs -ru --max-depth=2 $DOC $SITE
for query in '' 'r=true&max-depth=0' 'edges=true&format=a'; do rpc "refs?arg=$DOC&$query"; done

# Blocks and documents
ipfs resolve /ipfs/$SITE/deep/long
for query in $DOC/{site/deep,in/list/0,in/no,no/in} /ipld/$DOC/site $LOST "$SITE&cid-base=base36" f015500026869; do rpc "resolve?arg=$query"; rpc "dag/resolve?arg=$query"; done
ipfs dag resolve $TEXT/in/list
ipfs block stat $SITE/deep
rpc block/stat/$DOC; rpc block/stat?arg=bafkqaaa
ipfs block get $MANY | cksum
ipfs dag get $DOC && rpc dag/get?arg=$DOC/nothing
for path in $SITE $V1/a.txt $DOC/{bytes,in/list,in/list/1/deep} $TEXT/in/list/0; do rpc dag/get?arg=$path; done
ipfs dag get --output-codec=dag-cbor $SITE | cksum
for query in "$SITE&output-codec=dag-pb" "$DOC/bytes&output-codec=raw"; do rpc "dag/get?arg=$query" | cksum; done
ipfs dag stat $V1
ipfs dag stat --enc=json $DOC $SITE/deep $MANY
! ipfs dag stat --progress=false $DOC/in

# CAR files
ipfs dag export $DOC >doc.car && cksum doc.car
ipfs dag export $MANY >many.car && cksum many.car
PART=$(echo '[{"/":"'$V1'"},{"/":"'$LOST'"}]' | ipfs dag put) && ipfs dag export --local-only $PART >part.car && cksum part.car
! ipfs --offline dag export $PART &>/dev/null
! ipfs --offline refs $PART 2>/dev/null
ipfs pin rm $DOC $MANY
ipfs dag import --stats doc.car many.car | sort
ipfs dag import --local-only --stats <part.car
rpc dag/import?stats=true -F file=@many.car
head -c 500 many.car | refused dag/import -F file=@- && refused dag/import -F file=@plain
ipfs pin ls --type=recursive | sort

# The node
ipfs pin verify --verbose | sort
rpc pin/verify; rpc 'pin/verify?verbose=true&quiet=true'
ipfs id --peerid-base=base36 --format='<id>\n<pubkey>\n' | cut -c1-4
ipfs swarm peers
ipfs stats bw | cut -d: -f1
ipfs stats repo | cut -d: -f1
for call in id stats/bw stats/repo; do rpc $call | grep -o '"\w*":'; done
ipfs files stat / && ipfs files mkdir -p /a/b && seq 90000 | ipfs files write -e /a/f && ipfs files ls -l /a && ipfs files read -o 9 -n 9 /a/f
ipfs files chmod 750 /a && ipfs files touch --mtime 99 /a && ipfs files chcid --cid-version 1 /a && ipfs files stat --with-local /a
ipfs files cp /a/f /a/b/ && ipfs files mv /a/f /g && ipfs files flush /a && ipfs files ls -U / && ! ipfs files rm /a /none g /g /
! ipfs files ls /none && ! ipfs files read /none && ! ipfs files read /a && ! ipfs files mkdir /a && ! ipfs files stat /a/b/f/x
! ipfs files cp /none /x && ! ipfs files cp /a /a && ! ipfs files mv /none /x && ! ipfs files read -o 999999 /a/b/f
mkdir -p mfs/in && echo 1 >mfs/in/1 && ln -s in mfs/link && ipfs add -rq --to-files /a/ mfs && ipfs add -q --pin=false --to-files /one mfs/in/1
echo 2 >mfs/2 && ipfs add -q --to-files / mfs/2 mfs/in/1 && ipfs files stat /a/mfs/link && ipfs files stat --cid-base base32 --hash /
for to in /two /one /one/ /no/ /no/x; do ! ipfs add -q --to-files $to mfs/2 mfs/in/1 2>&1 | grep Error; done
rpc 'add?preserve-mode=true&mtime=5' -H 'Content-Type: multipart/form-data; boundary=b' --data-binary $'--b\r\nContent-Disposition: form-data; name="file?mode=0640&mtime=99"; filename="f"\r\nContent-Type: application/octet-stream\r\n\r\nhi\r\n--b--\r\n'
! ipfs resolve /ipns/bafyaajaiaejcaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa
rpc 'files/rm?arg=/none&arg=/a'

# Options
ipfs swarm peers -v --identify
NEW=$(seq 900 | ipfs --timeout=1m add -Q --pin=false -s size-1000 --fscache --fast-provide-dag) && ipfs --timeout=1m pin add --progress $NEW 2>/dev/null
ipfs resolve --dht-timeout=1m --dht-record-count=16 $SITE/a.txt
