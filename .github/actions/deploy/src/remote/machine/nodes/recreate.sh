# Creates a lost container again from the files that are in place. Each request brings this along: see session.sh.

# recreate PATH...: replaces no container, and starts none. `restart` then checks the digest of this one.
do_recreate() {
  take_arguments service memory_nodes
  state=$(state_of "$service") || die "$state"
  [ "$state" = none ] || exit 0

  # The lost container may have been adopted, or may have taken over settings that its label does not show.
  release_held_files "$@" || exit 1
  [ ! -s "$dir/state/live" ] || set_record live "$service" || die "$dir/state/live cannot be written"

  cd "$dir" || die "$dir is gone"
  forget_variables "$(our_file .env)"
  compose up --no-start --no-deps --pull never "$service" || exit
  [ -z "$memory_nodes" ] || docker update --cpuset-mems "$memory_nodes" "$service"
}
