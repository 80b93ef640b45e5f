#!/bin/bash
# build-disk.sh FOLDER PUBLIC_KEY: builds a bare Debian 13 with the sudo user "admin", and an apt repository with all that
# `doctor --fix` and the stories install. The VMs have no other way to packages.
set -euo pipefail
cd "$1"
mkdir packages
packages='docker.io docker-compose docker-cli chrony ufw firewalld'

# shellcheck disable=SC2016 # for the hooks' shell
mmdebstrap --quiet --variant=important \
  --include=linux-image-cloud-amd64,systemd-sysv,libpam-systemd,dbus,openssh-server,sudo,e2fsprogs,zstd \
  --customize-hook='rm -f "$1"/var/cache/apt/archives/*.deb' \
  --customize-hook="APT_CONFIG=\$MMDEBSTRAP_APT_CONFIG apt-get -qq --download-only install $packages" \
  --customize-hook="mv \"\$1\"/var/cache/apt/archives/*.deb '$PWD/packages'" trixie root
(cd packages && apt-ftparchive packages . >Packages)
mv packages root/srv/packages
echo 'deb [trusted=yes] file:/srv/packages ./' >root/etc/apt/sources.list

: >root/etc/resolv.conf
rm -f root/etc/hostname
echo '127.0.0.1 localhost' >root/etc/hosts
printf '%s\n' '/dev/vda / ext4 defaults 0 1' 'LABEL=data /data ext4 nofail 0 2' >root/etc/fstab
for n in 1 2; do
  printf '[Match]\nMACAddress=52:54:00:77:00:0%s\n[Network]\nAddress=10.77.0.1%s/24\n' $n $n >root/etc/systemd/network/$n.network
  echo "10.77.0.1$n vm$n" >>root/etc/hosts
done

# The masked units only cost time under emulation.
chroot root sh -ec 'mkdir /data; systemctl enable systemd-networkd
  systemctl mask apt-daily.timer apt-daily-upgrade.timer getty.target user@.service networking.service
  useradd -m -s /bin/bash admin; mkdir ~admin/.ssh; cat >~admin/.ssh/authorized_keys; chown -R admin: ~admin
  echo "admin ALL=(ALL) NOPASSWD:ALL" >/etc/sudoers.d/admin' <<<"$2"

cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
cp root/etc/ssh/ssh_host_ed25519_key.pub host-key
mke2fs -q -t ext4 -d root disk.new 20G
rm -rf --one-file-system root
mv disk.new disk
