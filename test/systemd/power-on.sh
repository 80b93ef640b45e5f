#!/bin/bash
# power-on.sh ROOT CGROUP: boots the programs of this machine's /usr with systemd as process 1, and with ROOT as the disk.
# Prints `pid N`, and goes on when a line on its input says that N has its map of users.
#
# That systemd is root only in a user namespace, so the kernel refuses it this machine's devices, modules and clock. Its
# processes, mounts, network and control groups are its own. Of this machine's files it sees only /usr, /sys and
# /proc/sys, all read-only.
set -eu
root=$1 cgroup=$2

mount_read_only() { mount --bind "$1" "$2" && mount -o remount,bind,ro "$2"; }

mount_devices() {
  mount -t tmpfs -o mode=755 tmpfs dev
  for device in null zero full random urandom tty; do
    touch "dev/$device"
    mount --bind "/dev/$device" "dev/$device"
  done
}

case ${3:-outside} in
  outside)
    echo $$ >"$cgroup/cgroup.procs"
    exec unshare --user --mount --net --uts --ipc --cgroup --pid --fork --kill-child bash "$0" "$root" "$cgroup" unmapped
    ;;
  unmapped)
    # The outer /proc is still mounted, so this is the number that is valid outside.
    read -r pid _ </proc/self/stat
    echo "pid $pid"
    read -r _
    # Only a program that starts after the mapping has the capabilities of root.
    exec bash "$0" "$root" "$cgroup" mapped
    ;;
esac

mount --bind "$root" "$root"
cd "$root"
mount_read_only /usr usr
mount --bind local usr/local
mount -t proc proc proc
mount_read_only proc/sys proc/sys
# The journal tells boots apart by this id.
cat /proc/sys/kernel/random/uuid >boot-id
mount_read_only boot-id proc/sys/kernel/random/boot_id
mount_read_only proc/sysrq-trigger proc/sysrq-trigger 2>/dev/null || [[ ! -e proc/sysrq-trigger ]]
mount -t sysfs -o ro sysfs sys
mount -t cgroup2 cgroup2 sys/fs/cgroup
mount_devices
pivot_root . mnt
cd /
umount -l /mnt
# systemd does this on a real machine. Otherwise Docker would make a mount point of its own folder.
mount --make-rshared /
echo booting
exec env -i container=test /lib/systemd/systemd </dev/null >/dev/null 2>&1
