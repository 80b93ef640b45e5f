# Starts the FE with the files that keep_for_fallback has copied. Each request brings this along: see session.sh.

# fallBack PATH...: does nothing unless the copy was made under this leader, and the FE has another definition now
do_fallBack() {
  take_arguments service leader_digest memory_nodes
  kept=$dir/.staged/.fallback
  grep -qs "^$leader_digest " "$kept/digests" && read -r _ kept_digest <"$kept/digests" || exit 0
  present_digest=$(digest_of "$service") || die "$present_digest"
  [ "$present_digest" != "$kept_digest" ] || exit 0
  put_back_secrets "$kept" || exit 0

  # The new definition may have brought further files. The earlier one does not read them.
  for kept_path; do
    shift
    [ ! -e "$kept/$kept_path" ] || set -- "$@" "$kept_path"
  done
  adopted=$(adopted_mounts) || die "$adopted"
  install_with_definitions .fallback "$service" "$adopted" "$@" && release_held_files "$@" || exit 1
  start_new_container "$service" "$present_digest" "$kept_digest" "$memory_nodes" || exit

  # The earlier container may have taken over settings that its label does not show.
  identity=$(identity_of "$service") || die "$identity"
  [ "${identity#* }" = "$kept_digest" ] || set_record live "$service" "${identity#* }" "$kept_digest"
}

# put_back_secrets FOLDER: fails if the definition there needs secrets that an earlier run has deleted
put_back_secrets() (
  secrets=$dir/state/fe/secrets
  if [ -e "$tmp/fe-secrets" ]; then umask 077 && put "$secrets" <"$tmp/fe-secrets"; fi
  [ -e "$secrets" ] || ! grep -q /state/fe/secrets "$1/docker-compose.yml"
)
