# Operations of a session that change a running container. Each request brings them along: see session.sh.

# announce: records which settings of the service's process change next
do_announce() {
  take_arguments service seen_digest seen_start settings
  check_seen "$service" "$seen_digest"
  check_same_process "$service" "$seen_start"
  set_record changing "$service" "$seen_start" "$settings" || die "$dir/state/changing cannot be written"
}

# settle: installs the conf file whose settings the process has taken over. A process that has started since it was observed
# may lack them: then everything stays as it is.
do_settle() {
  take_arguments service seen_digest seen_start new_digest upload marker conf
  check_seen "$service" "$seen_digest"
  check_same_process "$service" "$seen_start"
  cat "$(our_file "$conf")" >"$tmp/old-conf" || die "$dir/$conf cannot be read"
  # It already counts for this digest if it only had settings to get back.
  if [ "$seen_digest" != "$new_digest" ]; then
    adopted=$(adopted_mounts) || die "$adopted"
    install_files "$upload" "$adopted" "$conf" || exit 1
  fi
  (check_same_process "$service" "$seen_start" && count_for_digest "$service" "$new_digest") || {
    put "$(our_file "$conf")" <"$tmp/old-conf"
    exit 1
  }
  set_record changing "$service" || die "$dir/state/changing cannot be written"
  mark_deploy "$marker"
}

do_decline() {
  take_arguments service seen_digest new_digest
  record_declined "$service" "$seen_digest" "$new_digest"
}

# limitMemory: changes the limit of the running container. Twice as much with swap is what Docker gives to a new one.
do_limitMemory() {
  take_arguments service seen_digest new_digest bytes marker
  check_seen "$service" "$seen_digest"
  if fits_into "$service" "$bytes" && docker update --memory "$bytes" --memory-swap $((bytes * 2)) "$service"; then
    count_for_digest "$service" "$new_digest" || exit 1
    mark_deploy "$marker"
  else
    record_declined "$service" "$seen_digest" "$new_digest"
  fi
}

# record_declined SERVICE SEEN_DIGEST NEW_DIGEST: records that its container needs a restart for the new digest
record_declined() {
  check_seen "$1" "$2"
  identity=$(identity_of "$1") || die "$1 is gone"
  label=${identity#* }
  set_record declined "$1" "${label:-$2}" "$3" || die "$dir/state/declined cannot be written"
}

# fits_into SERVICE BYTES: succeeds if its processes leave a tenth of that free. Linux kills them if the limit falls below them.
fits_into() {
  docker top "$1" -o pid,rss | awk -v limit="$2" 'NR > 1 { used += $2 * 1024 } END { exit !(used > 0 && used < limit * 0.9) }'
}

# check_same_process SERVICE SEEN_START
check_same_process() {
  last_start=$(inspect "$1" '{{.State.StartedAt}}') || die "$last_start"
  [ "$last_start" = "$2" ] || die "E_SWAP $1 has started at $last_start, after its settings were changed"
}

# count_for_digest SERVICE DIGEST: from now on, digest_of prints this
count_for_digest() (
  identity=$(identity_of "$1") || die "$1 is gone"
  id=${identity%% *} label=${identity#* }
  if [ -z "$label" ]; then
    set_record adopted "$1" "$id" "$2"
  elif [ "$label" = "$2" ]; then
    set_record live "$1"
  else
    set_record live "$1" "$label" "$2"
  fi || die "$dir/state cannot be written"
)
