#!/usr/bin/env bash
# Runs a program as a user who is not root: as-user.sh UID[:GID] SERVICE PROGRAM...
#
# The container begins as root, which gives that user everything that StarRocks writes, also data that a node wrote as
# root before. SERVICE is the name of its folder in state/.
set -euo pipefail

ROOT=${STARROCKS_ROOT:-/opt/starrocks}
uid=${1%%:*} gid=${1##*:} state=$ROOT/run/state/$2
shift 2

# A node writes files near the top of each folder whenever it starts, so these show whether it has run as somebody else
# since. chown changes the folder itself last: if it is interrupted, the next start goes on.
own() { # own FOLDER
  [[ -n $(find "$1" -maxdepth 2 ! -uid "$uid" -print -quit) ]] || return 0
  echo "as-user: $1 now belongs to $uid:$gid"
  chown -hR "$uid:$gid" "$1"
}

# Files of `fe_files` and `be_files` are mounted: read-only, or they are the machine's own. Neither may change. They can lie
# on the file system of the container, so only this list tells them from files of the image.
mounts() { awk '{ print $5 }' /proc/self/mountinfo; }

# Java and Hadoop need a name for each user.
passwd=${STARROCKS_ROOT:-}/etc/passwd
if [[ -w $passwd ]] && ! grep -qxF "$passwd" <(mounts) && ! grep -q "^[^:]*:[^:]*:$uid:" "$passwd"; then
  echo "starrocks-$uid:x:$uid:$gid::$ROOT:/bin/bash" >>"$passwd"
fi
[[ ! -e ${STARROCKS_ROOT:-}/etc/hosts ]] || chown "$uid:$gid" "${STARROCKS_ROOT:-}/etc/hosts"

# The deploy writes there too, as root.
mkdir -p "$state"
chown "$uid:$gid" "$state"
shopt -s nullglob
[[ ! -e $state/first-image ]] || chown "$uid:$gid" "$state/first-image"
for folder in "$state/udf" "$ROOT"/run/state-copy "$ROOT"/{fe,be}/{meta,plugins,log,spill,storage,storage-*}/; do
  [[ ! -d $folder ]] || own "${folder%/}"
done
# The start script writes over conf files. Other files of the image may stay root's, but StarRocks makes new ones beside them.
mounted=(-false)
while read -r path; do
  [[ $path != "$ROOT"/* ]] || mounted+=(-o -path "$path")
done < <(mounts)
for folder in "$ROOT"/{fe,be}/; do
  [[ ! -d $folder ]] || find "$folder" \( "${mounted[@]}" \) -prune -o \
    \( -type d -o -path "${folder}conf/*" \) ! -uid "$uid" -exec chown -h "$uid:$gid" {} +
done

export HOME=$ROOT
exec setpriv --reuid "$uid" --regid "$gid" --clear-groups "$@"
