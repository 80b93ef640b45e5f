# Operations of a session that leave notes in state/ for later runs. Each request brings them along: see session.sh.

# writeState PEER...: writes the list of FEs into state/ and into `copies`, which has one folder a line
do_writeState() {
  take_arguments copies
  { [ $# -eq 0 ] || printf '%s\n' "$@"; } >"$tmp/peers" || die "$tmp/peers cannot be written"
  close_new_deploy_dir
  printf '%s\n' "$dir/state/fe" "$copies" | while read -r folder; do
    [ -n "$folder" ] || continue
    ! is_empty "$folder" || record_own "$folder/"
    put "$folder/peers" <"$tmp/peers" || die "$folder/peers cannot be written"
  done || exit 1
  note_neighbours
}

# writeRecord [LINE...]: without a line, removes the file. node-records.ts explains the arguments.
do_writeRecord() {
  take_arguments folder file companion_file is_in_metadata may_create_folder ends_with_time flushes
  record_path=$folder/$file
  [ -z "$is_in_metadata" ] || [ -s "$folder/ROLE" ] || die "${folder%/image} holds no metadata"
  if [ $# -eq 0 ]; then
    rm -f "$record_path" "$folder/${companion_file:-$file}" || die "$record_path cannot be removed"
    return 0
  fi

  if [ -n "$may_create_folder" ]; then
    close_new_deploy_dir
    ! is_empty "$folder" || record_own "$folder/"
  fi
  [ -z "$ends_with_time" ] || set -- "$1 $(date +%s)"
  printf '%s\n' "$@" | put "$record_path" || die "$record_path cannot be written"
  case $flushes in
    file) sync "$record_path" "$folder" ;;
    disk) flush_disk_of "$record_path" ;;
  esac || die "$record_path cannot be written"
}

# writeMetricsLogin: Prometheus reads the password again for each scrape
do_writeMetricsLogin() {
  take_arguments login password
  file=$dir/conf/prometheus/password
  close_new_deploy_dir
  { make_parent "$file" && (umask 077 && write "$file" "$password"); } || die "$file cannot be written"
  record_own "$file"
  ! is_empty "$dir/state/prometheus" || record_own "$dir/state/prometheus/"
  write "$dir/state/prometheus/login" "format 1 $login" || die "$dir/state/prometheus/login cannot be written"
}

# writeRecovery: if `phase` is empty, removes the file. fe-entrypoint.sh obeys it.
do_writeRecovery() {
  take_arguments meta state_copy phase
  file=$meta/image/starrocks-ha.recovery
  [ -s "$meta/image/ROLE" ] || die "$meta holds no metadata"
  # A failure after the change would leave a run that has failed, and no phase from which the next one could go on.
  flush_disk_of "$meta/image" || die "$file cannot be written"
  if [ -z "$phase" ]; then
    rm -f "$file" || die "$file cannot be removed"
  else
    printf '%s\n' "$phase" | put "$file" || die "$file cannot be written"
  fi
  # An older copy may be all that is left. The recovery compares it with the BEs, so it may start.
  [ "$phase" != reset ] || rm -f "$dir/state/fe/starrocks-ha.stamp"
  # The FE is the only member now.
  rm -f "$dir/state/fe/peers" "$state_copy/peers" || die "$state_copy/peers cannot be removed"
  flush_disk_of "$meta/image"
}

# claimFolders FOLDER...: gives a running BE the id that be-entrypoint.sh writes at a start. `state_folder` comes last,
# so that it never has an id that the folders lack.
do_claimFolders() {
  take_arguments service state_folder
  [ "$(state_of "$service")" = running ] || die "$service does not run: its folders are not marked"
  id=$(for folder; do head -n 1 "$folder/starrocks-ha.owner" 2>/dev/null; done | sed '/./!d' | sort -u)
  case $id in *"$line_end"*) die "$* hold the data of several BEs" ;; esac
  [ -n "$id" ] || read -r id </proc/sys/kernel/random/uuid || die 'the kernel gives no random id'
  for folder; do [ -s "$folder/cluster_id" ] || die "$folder holds no data"; done
  for folder in "$@" "$state_folder"; do
    { write "$folder/starrocks-ha.owner" "$id" && flush_disk_of "$folder"; } || die "$folder/starrocks-ha.owner cannot be written"
  done
}

# closeFolders FOLDER...: some file systems have no modes, and no deploy may fail for that. The one line of state/unclosable
# names such folders: no later deploy tries them, and `doctor` goes on warning.
do_closeFolders() {
  unclosable=$(cat "$dir/state/unclosable" 2>/dev/null)
  for folder; do
    [ -d "$folder" ] || continue
    close_folder "$folder"
    [ -n "$(find -H "$folder" -maxdepth 0 -perm /007)" ] || continue
    unclosable="$unclosable $folder"
    write "$dir/state/unclosable" "$unclosable" || die "$dir/state/unclosable cannot be written"
  done
}
