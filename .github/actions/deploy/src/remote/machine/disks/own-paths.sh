# Keeps state/own-paths, the record of what `destroy` may delete, and closes new folders of ours to other accounts.
# session.sh has the rest of the script, and its conventions.
#
# In format 1, a line `PATH/` is a folder that was missing or empty when we first used it, and a line `PATH` is one name that
# we or a node have made in another folder. Readers ignore all other lines. A line that cannot be written only spares files.

# record_own LINE
record_own() {
  grep -qsxF "$1" "$dir/state/own-paths" || { make_parent "$dir/state/own-paths" && printf '%s\n' "$1" >>"$dir/state/own-paths"; } || :
}

# forget_own FOLDER
forget_own() {
  [ -e "$dir/state/own-paths" ] || return 0
  while read -r own_path; do
    [ "${own_path%/*}" = "$1" ] || printf '%s\n' "$own_path"
  done <"$dir/state/own-paths" >"$tmp/own-paths"
  put "$dir/state/own-paths" <"$tmp/own-paths" || :
}

# inherit_own FROM TO: data that moves or is copied takes other people's files along, so the same parts are ours in both
inherit_own() {
  forget_own "$2"
  inherited=$(grep -sF "$1/" "$dir/state/own-paths")
  printf '%s\n' "$inherited" | while read -r inherited_path; do
    [ "${inherited_path%/*}" != "$1" ] || record_own "$2/${inherited_path##*/}"
  done
}

# record_new_folders SERVICE STATE FOLDERS: before it starts with them. FOLDERS are lines `<use> <path on the machine>`.
record_new_folders() (
  mounts=''
  [ "$2" = none ] || mounts=$(mounts_of "$1") || die "$mounts"
  close_new_deploy_dir
  printf '%s\n' "$3" | while read -r use folder; do
    if [ -z "$folder" ] || [ -e "$folder/$copy_note" ]; then continue; fi
    case $mounts$line_end in *" $folder$line_end"*) continue ;; esac
    if is_new_node_folder "$2" "$use" "$folder"; then close_folder "$folder"; fi
    if is_empty "$folder"; then
      record_own "$folder/"
    else
      # Anybody may have filled a folder since the service has left it. A container mounts only the parent of its state.
      [ "$2" = none ] || [ "$use" = state ] || forget_own "$folder"
      record_first_names "$use" "$folder"
    fi
  done
)

# record_first_names USE FOLDER: among other files, a node owns only what is missing now, and what its first start creates
record_first_names() {
  case $1 in
    meta) first_names='bdb image' ;;
    storage) first_names='data meta starrocks-ha.stamp starrocks-ha.owner cluster_id' ;;
    *) return 0 ;;
  esac
  for first_name in $first_names; do
    if [ -e "$2/$first_name" ] || [ -L "$2/$first_name" ]; then continue; fi
    record_own "$2/$first_name"
    case $first_name in data | meta) close_folder "$2/$first_name" ;; esac
  done
}

# --- Nodes write passwords and rows into files that everybody may read. open-folders.ts decides which folders in use are
# closed, and by whom.

# close_folder FOLDER: creates it if it is missing. Its group and its ACL keep their rights. If this fails, Docker creates the
# folder, and `doctor` warns of it. A folder with the sticky bit is shared with other accounts.
close_folder() { { mkdir -p "$1" && [ ! -k "$1" ] && chmod o= "$1"; } 2>/dev/null || :; }

# is_new_node_folder STATE USE FOLDER: a deploy leaves notes in both copies of a node's state before its first start
is_new_node_folder() {
  case $2 in
    meta | storage | cache | spill | log | plugins) is_empty "$3" ;;
    state-copy) holds_only "$3" peers ;;
    state) is_empty "$3" || { [ "$1" = none ] && [ ! -e "$3/member" ] && [ ! -e "$3/started.conf" ]; } ;;
    *) return 1 ;;
  esac
}

# Call it before anything but the lock, uploads and notes is in deploy_dir: other names there count as somebody else's.
# state/ itself stays open: containers from 0.11.0 and earlier mount it, and with `run_as` they pass through it as another user.
close_new_deploy_dir() {
  [ ! -e "$dir/docker-compose.yml" ] || return 0
  close_folder "$dir/state/history"
  if holds_only "$dir" .lock .lock.owner .staged state; then close_folder "$dir"; fi
}

# holds_only FOLDER NAME...: a missing one does, and one that cannot be read does not
holds_only() (
  folder=$1
  shift
  for name; do
    shift
    set -- "$@" ! -name "$name"
  done
  [ ! -e "$folder" ] || [ -z "$(find "$folder/" -mindepth 1 -maxdepth 1 ! -name lost+found "$@" -print -quit 2>&1)" ]
)
