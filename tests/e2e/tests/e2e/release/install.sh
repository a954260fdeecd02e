# shellcheck shell=sh
# The life of the Debian package. packages.rs runs this in a copy of the system; never run it on a machine itself.
[ "${IN_A_COPY:-}" = yes ] || exit 1
set -eux
cd /tmp
data=/var/lib/ipfs-cluster
unit=/usr/lib/systemd/system/cluster-service.service
# The machine may run a peer of its own, or forbid packages to stop services.
rm -rf $data $data-follow /usr/sbin/policy-rc.d

# No systemd runs here. This stand-in records what the package asks of it.
mkdir -p /run/systemd/system /etc/systemd/system/multi-user.target.wants
rm -f /usr/bin/systemctl
printf '#!/bin/sh\necho "$*" >>/tmp/systemctl.log\n' >/usr/bin/systemctl
chmod 755 /usr/bin/systemctl

# Starts the unit's command as the unit's user, with its environment.
start() {
    setting() { sed -n "s/^$1=//p" $unit; }
    # shellcheck disable=SC2046 # ExecStart is a command with its arguments.
    setpriv --reuid "$(setting User)" --regid "$(setting Group)" --clear-groups env "$(setting Environment)" $(setting ExecStart) &
    peer=$!
    until cluster-ctl pin ls >/dev/null 2>&1; do kill -0 $peer && sleep 0.3 || exit 1; done
}
stop() { kill $peer && wait $peer; }
read_back() { curl -fsS "http://127.0.0.1:8080/ipfs/$cid" | cmp - content; }

dpkg --no-triggers --install package.deb >installed.log
test "$(stat -c '%U %G %a' $data $data-follow | uniq)" = "ipfs-cluster ipfs-cluster 700"
test "$(stat -c '%U %a' /usr/bin/cluster-service $unit | xargs)" = "root 755 root 644"
test "$(id -u ipfs-cluster)" -lt 1000
ipfs-cluster-follow --version
dpkg-deb --fsys-tarfile package.deb | tar -xO ./usr/share/doc/ipfs-cluster-rs/LICENSES-OF-LIBRARIES | grep -c '^tokio v.*: MIT$'
# The command that the package has printed.
sh -c "$(grep ' init ' installed.log)"
start
head -c 1000000 /dev/urandom >content
cid=$(cluster-ctl add -Q --wait content)
read_back
ln -sf $unit /etc/systemd/system/multi-user.target.wants/

# An upgrade leaves the peer running.
dpkg --no-triggers --install package.deb | grep 'systemctl restart'
test "$(sort -u systemctl.log)" = daemon-reload
read_back
stop

dpkg --no-triggers --remove ipfs-cluster-rs
grep -F 'stop cluster-service.service cluster-follow@*.service' systemctl.log
test ! -e /usr/bin/cluster-service
test ! -e $unit
dpkg --no-triggers --purge ipfs-cluster-rs | grep "$data is kept"
test ! -L /etc/systemd/system/multi-user.target.wants/cluster-service.service
test ! -e $data-follow

# The content has outlived the package.
dpkg --no-triggers --install package.deb
start
read_back
stop
