#!/bin/bash
# Process 1 of one host. Runs in new mount, UTS, PID and IPC namespaces, and in the network namespace of the host.
#   host.sh STATE_FOLDER LAB_ROOT NAME DOCKER(yes|no) {INTERFACE=ADDRESS/PREFIX}…
# Prints `pid N` (the number outside of the namespace), then `ready` or `failed WHY`.
set -eu

# The outer /proc is still mounted and a redirection forks nothing, so this reads the number that is valid outside.
read -r pid _ </proc/self/stat
echo "pid $pid"

state=$1 lab_root=$2 name=$3 docker=$4
shift 4

fail() {
  echo "failed $*"
  exit 1
}

set_up_network() {
  local pair
  ip link set lo up
  for pair; do
    # Without nodad, nobody can listen on an IPv6 address in its first seconds.
    case $pair in *:*) ip address add "${pair#*=}" dev "${pair%%=*}" nodad ;; *) ip address add "${pair#*=}" dev "${pair%%=*}" ;; esac
    ip link set "${pair%%=*}" up
  done
}

mount_root() {
  local root=$state/root
  mount -t overlay overlay -o "lowerdir=/,upperdir=$state/upper,workdir=$state/work" "$root"
  # Docker cannot put its own overlays on an overlay.
  mount --bind "$state/docker" "$root/var/lib/docker"
  mount -t proc proc "$root/proc"
  mount --rbind /sys "$root/sys"
  mount --rbind /dev "$root/dev"
  mount -t tmpfs -o mode=755 tmpfs "$root/run"
  mount -t tmpfs -o mode=1777 tmpfs "$root/tmp"
  # All machines share one kernel, but each boot has an id of its own.
  cat /proc/sys/kernel/random/uuid >"$root/run/boot-id"
  mount --bind "$root/run/boot-id" "$root/proc/sys/kernel/random/boot_id"
  # A machine that saw the swap of the outer one would be told to switch it off, for all of them.
  if [[ -e /proc/swaps ]]; then
    head -n 1 /proc/swaps >"$root/run/swaps"
    mount --bind "$root/run/swaps" "$root/proc/swaps"
  fi
  # sshd refuses keys below a home that others may write to, and the .bashrc of this machine may take seconds.
  mount -t tmpfs -o mode=700 tmpfs "$root/root"
  # The lower folder also contains the disks of the other hosts, so hide them.
  mount -t tmpfs -o mode=700 tmpfs "$root$lab_root"
  # chroot is not enough: `docker exec` joins this mount namespace and would see the root of the outer machine.
  mkdir "$root/run/outer"
  cd "$root"
  pivot_root . run/outer
  cd /
  umount -l /run/outer
  rmdir /run/outer
  mkdir -p /run/sshd /run/lock
}

listens_on_22() {
  grep -q ':0016 [0:]* 0A' /proc/net/tcp
}

start_sshd() {
  /usr/sbin/sshd -D -e >>/var/log/lab-sshd.log 2>&1 </dev/null &
  local sshd=$!
  until listens_on_22; do
    kill -0 "$sshd" 2>/dev/null || fail 'sshd ended at once'
    sleep 0.02
  done
}

set_up_network "$@" || fail 'its network'
mount_root || fail 'its root'
hostname "$name"
start_sshd
if [[ $docker == yes ]]; then
  lab-dockerd start >&2 || fail 'dockerd did not start'
else
  # Without Docker, remove its programs from the layer of this host only.
  while at=$(type -P docker); do rm "$at"; done
fi
echo ready

# `systemctl reboot` ends the machine, and the lab boots it again.
trap 'exit 0' USR1

# Process 1 must reap orphaned processes; bash does so while it waits.
while :; do
  sleep 86400 &
  wait $! || true
done
