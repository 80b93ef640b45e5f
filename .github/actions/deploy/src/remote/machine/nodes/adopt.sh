# Operations of a session on containers that a person has made. Each request brings them along: see session.sh.

# adopt PATH...: takes over a container without a restart
do_adopt() {
  take_arguments service seen_id digest upload marker
  id=$(inspect "$service" '{{.Id}}') || die "$id"
  [ "$id" = "$seen_id" ] || die "E_SWAP it is the container $id, and $seen_id was seen"
  adopted=$(adopted_mounts "$service") || die "$adopted"
  install_with_definitions "$upload" "$service" "$adopted" "$@" || exit 1
  mark_deploy "$marker"
  set_record adopted "$service" "$id" "$digest" || die "$dir/state/adopted cannot be written"
}

# restoreFile: takes our file with this checksum away from under an adopted container
do_restoreFile() {
  take_arguments service seen_digest path container_path checksum umask substitute
  check_seen "$service" "$seen_digest"
  [ "$(sha256sum <"$dir/$path")" = "$checksum  -" ] || exit 0
  if ! read_own_file "$service" "$container_path" "$path" "$tmp/own"; then
    [ -n "$substitute" ] || die "$service no longer has its own $path: stop that container, so that the next deploy replaces it"
    printf %s "$substitute" >"$tmp/own" || die "$tmp/own cannot be written"
  fi
  hold_file "$path"
  replace_held_file "$path" "$tmp/own" "$umask" || die "$dir/$path cannot be written"
}

# read_own_file SERVICE PATH_IN_CONTAINER PATH FILE: a container still sees its own file if it mounts it alone, and has run
# since ours came
read_own_file() { docker exec "$1" cat "$2" >"$4" && [ -s "$4" ] && ! same_text "$4" "$dir/$3"; }

# hold_file PATH
hold_file() { { make_parent "$dir/.held/$1" && cp -p "$dir/$1" "$dir/.held/$1"; } || die "$dir/.held/$1 cannot be written"; }

# replace_held_file PATH FILE UMASK: a script stays executable
replace_held_file() (
  next=$dir/$1.starrocks-ha-new
  rm -f "$next"
  (umask "$3" && cat "$2" >"$next") && { [ ! -x "$dir/.held/$1" ] || chmod +x "$next"; } && mv -fT "$next" "$dir/$1"
)
