# Operations of a session that leave notes in state/ for later runs. Each request brings them along: see session.sh.

# writeState COPIES PEER...: writes the list of FEs into every copy (one folder a line)
do_writeState() {
  copies=$1
  shift
  { [ $# -eq 0 ] || printf '%s\n' "$@"; } >"$tmp/peers" || die "$tmp/peers cannot be written"
  close_new_deploy_dir
  printf '%s\n' "$dir/state/fe" "$copies" | while read -r folder; do
    [ -n "$folder" ] || continue
    ! is_empty "$folder" || record_own "$folder/"
    put "$folder/peers" <"$tmp/peers" || die "$folder/peers cannot be written"
  done || exit 1
}

# writeSwitches [LINE...]: without a line, removes the file
do_writeSwitches() {
  if [ $# -eq 0 ]; then
    rm -f "$dir/state/fe/switches" || die "$dir/state/fe/switches cannot be removed"
  else
    printf '%s\n' "$@" | put "$dir/state/fe/switches" || die "$dir/state/fe/switches cannot be written"
  fi
}

# writeImageGuard [LINE...]: without a line, removes the file. fe-entrypoint.sh obeys it, also after a loss of power.
do_writeImageGuard() {
  file=$dir/state/fe/image-guard
  if [ $# -eq 0 ]; then
    rm -f "$file" "$dir/state/fe/has-written" || die "$file cannot be removed"
  else
    ! is_empty "$dir/state/fe" || record_own "$dir/state/fe/"
    { printf '%s\n' "$@" | put "$file" && sync "$file" "$dir/state/fe"; } || die "$file cannot be written"
  fi
}

# writeNewestRelease META LINE...: the record is a part of the metadata, so an older copy does not have it
do_writeNewestRelease() {
  file=$1/image/starrocks-ha.release
  [ -s "$1/image/ROLE" ] || die "$1 holds no metadata"
  shift
  printf '%s\n' "$@" | put "$file" || die "$file cannot be written"
}

# writeDrain STATE [TABLETS]: without a number, removes the file
do_writeDrain() {
  if [ $# -eq 1 ]; then
    rm -f "$1/draining" || die "$1/draining cannot be removed"
  else
    printf '%s %s\n' "$2" "$(date +%s)" | put "$1/draining" || die "$1/draining cannot be written"
  fi
}

# writeBlacklisted STATE [FE...]: without an FE, removes the file
do_writeBlacklisted() {
  file=$1/blacklisted
  shift
  if [ $# -eq 0 ]; then
    rm -f "$file" || die "$file cannot be removed"
  else
    printf '%s\n' "$*" | put "$file" || die "$file cannot be written"
  fi
}

# writeRecovery META COPY [PHASE]: without a phase, removes the file. fe-entrypoint.sh obeys it.
do_writeRecovery() {
  file=$1/image/starrocks-ha.recovery
  [ -s "$1/image/ROLE" ] || die "$1 holds no metadata"
  if [ $# -eq 2 ]; then
    rm -f "$file" || die "$file cannot be removed"
  else
    printf '%s\n' "$3" | put "$file" || die "$file cannot be written"
  fi
  # An older copy may be all that is left. The recovery compares it with the BEs, so it may start.
  [ "${3-}" != reset ] || rm -f "$dir/state/fe/starrocks-ha.stamp"
  # The FE is the only member now.
  rm -f "$dir/state/fe/peers" "$2/peers" || die "$2/peers cannot be removed"
  sync -f "$1/image"
}

# writeUncompared [ENDPOINT...]: without an endpoint, removes the file
do_writeUncompared() {
  file=$dir/state/fe/uncompared
  if [ $# -eq 0 ]; then
    rm -f "$file" || die "$file cannot be removed"
  else
    { printf '%s\n' "$@" | put "$file" && sync -f "$file"; } || die "$file cannot be written"
  fi
}

# claimFolders SERVICE STATE FOLDER...: gives a running BE the id that be-entrypoint.sh writes at a start. STATE comes last,
# so that it never has an id that the folders lack.
do_claimFolders() {
  [ "$(state_of "$1")" = running ] || die "$1 does not run: its folders are not marked"
  state=$2
  shift 2
  id=$(for folder; do head -n 1 "$folder/starrocks-ha.owner" 2>/dev/null; done | sed '/./!d' | sort -u)
  case $id in *"$line_end"*) die "$* hold the data of several BEs" ;; esac
  [ -n "$id" ] || read -r id </proc/sys/kernel/random/uuid || die 'the kernel gives no random id'
  for folder; do [ -s "$folder/cluster_id" ] || die "$folder holds no data"; done
  for folder in "$@" "$state"; do
    { write "$folder/starrocks-ha.owner" "$id" && sync -f "$folder"; } || die "$folder/starrocks-ha.owner cannot be written"
  done
}
