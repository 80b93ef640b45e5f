#!/bin/bash
# claim.sh LAB_ROOT OWNER_PID: removes what killed runs left, then claims a number for a new lab and prints it. Needs
# flock on LAB_ROOT, because two runs at once would remove each other's labs.
set -eu
root=$1 owner=$2

# shellcheck source=test/lab/sweep.sh
. "$(dirname "$0")/sweep.sh" "$root"

is_free() {
  local network=10.213.$1
  [[ ! -e $root/srlab$1 ]] || return 1
  # Skip networks that this machine already routes, as a whole or in part.
  if { ip -4 route show table all match "$network.0/24" && ip -4 route show table all root "$network.0/24"; } |
    grep -qv '^default'; then return 1; fi
  ! grep -qF "nameserver $network." /etc/resolv.conf
}

for ((try = 0; try < 500; try++)); do
  number=$((RANDOM % 250 + 2))
  if is_free "$number"; then
    mkdir "$root/srlab$number"
    identity "$owner" >"$root/srlab$number/owner"
    echo "$number"
    exit 0
  fi
done
echo 'no free /24 below 10.213.0.0/16 on this machine' >&2
exit 1
