# shellcheck shell=bash
# Commands that must print the same through the proxy as with their own daemon. The test defines `ipfs`.
mkdir -p site/sub
echo news >site/index.html
seq 100000 >site/sub/numbers
ipfs add -r site
ipfs add -Q --cid-version=1 site/sub/numbers
site=$(ipfs add -rQ site)
ipfs cat "$site/index.html"
ipfs ls "$site"
ipfs refs -r "$site"
ipfs resolve "/ipfs/$site/sub"
ipfs get -o copy "$site"
diff -r site copy
rm -r copy
ipfs dag stat "$site"
ipfs dag export "$site" >site.car
ipfs dag import site.car
ipfs pin ls --type=recursive "$site"
ipfs pin rm "$site"
ipfs pin add "$site"
ipfs block stat "$site"
ipfs block get "$site" | ipfs block put
ipfs block get "$site" | ipfs block put --mhtype=sha2-512
ipfs dag get "$(echo '{"a":1}' | ipfs dag put --pin)"
ipfs files cp "/ipfs/$site" /site
echo more | ipfs files write --create /site/more
ipfs files ls -l /site
ipfs files stat /site
ipfs files rm -r /site
ipfs name resolve --offline "$(ipfs name publish -Q --allow-offline --lifetime 1m "$site")"
