# Operations of a session with which a node leaves its data or its container behind. None deletes data. Each request brings
# them along: see session.sh. A node's records are in its `state_folder`, and again in a `state_copy` beside its data.

do_asideMetadata() {
  take_arguments meta state_copy reason
  aside=$meta.aside-$(date -u +%Y%m%dT%H%M%SZ)-$reason
  check_stopped starrocks-fe 'the FE runs: its metadata is not touched'
  [ -e "$meta" ] || exit 0
  { mv -nT "$meta" "$aside" && [ ! -e "$meta" ] && mkdir -p "$meta"; } || die "$meta cannot be moved aside"
  close_folder "$meta"
  inherit_own "$meta" "$aside"
  record_own "$meta/"
  for record in joining founding refused has-written; do rm -f "$dir/state/fe/$record" "$state_copy/$record"; done
  printf '%s\n' "$aside"
}

# asideStorage FOLDER...: then forgets the membership
do_asideStorage() {
  take_arguments service state_folder state_copy
  check_stopped "$service" "$service runs: its data is not touched"
  for folder; do move_content_aside "$folder" || exit 1; done
  rm -f "$state_copy/member" "$state_folder/member" || die "$state_folder/member cannot be removed"
}

# removeContainer: with its secrets
do_removeContainer() {
  take_arguments service seen_digest
  state=$(state_of "$service") || die "$state"
  [ "$state" != running ] || die "$service runs: it is not removed"
  [ "$state" = none ] || { check_seen "$service" "$seen_digest" && docker rm "$service"; } || exit
  rm -f "$dir/state/${service#starrocks-}/secrets"
}

# retire FOLDER...: writes beside each folder who left it and when. Forgets the membership, so that a new BE may start here
# with empty storage.
do_retire() {
  take_arguments marker state_folder state_copy
  rm -f "$state_folder/member" "$state_copy/member" "$state_folder/draining" "$state_folder/login" || die "$state_folder/member cannot be removed"
  for folder; do
    [ -e "$folder" ] || continue
    printf '%s\n' "$marker" | put "$folder.retired" || die "$folder.retired cannot be written"
  done
}

# forgetDisks [NAME_IN_CONTAINER FOLDER]...: takes these storage folders out of the membership
do_forgetDisks() {
  take_arguments service state_folder state_copy
  names=' '
  check_stopped "$service" "$service runs: its disks are not forgotten"
  while [ $# -gt 0 ]; do
    [ ! -s "$2/cluster_id" ] || die "$2 has data again: deploy once more"
    names="$names$1 "
    shift 2
  done
  # The copy goes first, because everybody believes the other one.
  forget_folders "$state_copy/member" "$names"
  forget_folders "$state_folder/member" "$names"
}

# check_stopped SERVICE REFUSAL
check_stopped() {
  container_state=$(state_of "$1") || die "$container_state"
  [ "$container_state" != running ] || die "$2"
}

# move_content_aside FOLDER: into a dated folder inside it, because a disk may be mounted there. Finishes a move that was cut off.
move_content_aside() (
  aside=$1/starrocks-ha-moved.aside
  dated=$aside-$(date -u +%Y%m%dT%H%M%SZ)
  [ -n "$(find_node_files "$1" -print -quit 2>/dev/null)" ] || [ -e "$aside" ] || exit 0
  mkdir -p "$aside" || die "$aside cannot be written"
  # cluster_id goes first. Without it, the BE does not start on the rest, where it would delete files as garbage.
  [ ! -e "$1/cluster_id" ] || mv -n "$1/cluster_id" "$aside/"
  find_node_files "$1" -exec mv -n -t "$aside" {} +
  { [ -z "$(find_node_files "$1" -print 2>&1)" ] && mv -nT "$aside" "$dated"; } ||
    die "the data in $1 cannot be moved aside"
  inherit_own "$1" "$dated"
)

# forget_folders MEMBER_FILE NAMES_BETWEEN_BLANKS: without any folder left, the membership itself is forgotten
forget_folders() {
  [ -e "$1" ] || return 0
  awk -v names="$2" '{ n = split($0, part, "/") } n < 2 || !index(names, " " part[n] " ")' "$1" >"$tmp/member" ||
    die "$1 cannot be read"
  if grep -q / "$tmp/member"; then put "$1" <"$tmp/member"; else rm -f "$1"; fi || die "$1 cannot be written"
}
