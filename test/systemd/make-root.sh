#!/bin/bash
# make-root.sh ROOT: writes the disk of a machine for power-on.sh. It runs Docker and none of this machine's services.
set -eu
mkdir -p "$1"
cd "$1"
mkdir -p usr local/sbin proc sys dev run tmp mnt root disks var/{lib,log/journal,tmp} \
  etc/docker etc/systemd/system/{multi-user.target.wants,starrocks-ha-start.service.d}
for name in bin sbin lib lib64; do ln -s "usr/$name" "$name"; done
ln -s /run var/run
cp -a /etc/alternatives /etc/ld.so.cache etc
cp -L /etc/os-release etc
touch etc/{hosts,resolv.conf,fstab}
tr -d - </proc/sys/kernel/random/uuid >etc/machine-id
echo root:x:0:0::/root:/bin/sh >etc/passwd
printf '%s\n' root:x:0: docker:x:999: >etc/group

echo '{ "live-restore": true, "storage-driver": "vfs", "bridge": "none", "iptables": false, "ip6tables": false,
  "ip-forward": false, "exec-opts": ["native.cgroupdriver=cgroupfs"] }' >etc/docker/daemon.json
mkdir -p local/image/bin
cp /bin/busybox local/image/bin
for name in sh sleep; do ln -s busybox "local/image/bin/$name"; done
# Debian's busybox needs its libraries, and busybox-static has none.
{ ldd /bin/busybox || true; } | { grep -o '/[^ ]*' || true; } | xargs -r cp -L --parents -t local/image

cd etc/systemd/system
ln -s /lib/systemd/system/docker.service multi-user.target.wants
ln -s /lib/systemd/system/multi-user.target default.target
for unit in getty.target timers.target dbus.{service,socket} ldconfig.service systemd-{logind,sysusers,firstboot}.service \
  systemd-{tmpfiles-setup,tmpfiles-setup-dev,journal-catalog-update,remount-fs,random-seed}.service; do
  ln -s /dev/null "$unit"
done

# It stands for a device: the mount of /disks/NAME stays pending until that folder is there.
cat >disk@.service <<'UNIT'
[Unit]
DefaultDependencies=no
Conflicts=shutdown.target
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'until [ -d /disks/%i ]; do sleep 0.2; done'
UNIT

# The tests restart Docker more often than its unit allows.
mkdir docker.service.d
printf '[Unit]\nStartLimitIntervalSec=0\n[Service]\nStartLimitInterval=0\n' >docker.service.d/tests.conf
