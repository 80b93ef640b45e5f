# Keeps state/own-paths, the record of what `destroy` may delete. session.sh has the rest of the script, and its conventions.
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
  printf '%s\n' "$3" | while read -r use folder; do
    if [ -z "$folder" ] || [ -e "$folder/$copy_note" ]; then continue; fi
    case $mounts$line_end in *" $folder$line_end"*) continue ;; esac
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
    [ -e "$2/$first_name" ] || [ -L "$2/$first_name" ] || record_own "$2/$first_name"
  done
}
