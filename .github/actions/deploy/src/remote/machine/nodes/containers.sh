# Operations of a session that change containers. session.sh has the rest of the script, and its conventions.
# A STATE is what state_of prints. MOUNTS are lines `<path in the container> <path on the machine>`.

# activate PATH... < secrets
# Replaces the container that the plan saw, and no other. All checks come before the first change.
do_activate() {
  take_arguments service seen_digest new_digest upload marker mounts exit_seconds memory_nodes folders first_image leader_digest
  state=$(state_of "$service") || die "$state"
  old_digest=$(replaceable_digest "$service" "$state" "$seen_digest" "$new_digest") || die "$old_digest"
  dropped_storage=$(check_data_folders "$service" "$state" "$mounts") || die "$dropped_storage"
  [ "$old_digest" != "$new_digest" ] || exit_if_active "$service" "$state"
  check_mounted_files "$upload" "$service"

  record_new_folders "$service" "$state" "$folders" || exit 1
  keep_for_fallback "$service" "$old_digest" "$leader_digest" "$@"
  keep_secrets "$service"
  note_neighbours
  keep_first_image "$first_image"
  keep_java_functions "$service" "$state"
  retire_storage_and_install "$service" "$state" "$dropped_storage" "$marker" "$upload" "$@" || exit 1
  # `restart` confines a container, and is no deploy of the commit that it runs with.
  { [ "$old_digest" = "$new_digest" ] && is_unconfined "$service"; } || mark_deploy "$marker"

  stop_old_container "$service" "$state" "$exit_seconds"
  release_held_files "$@" || exit 1
  start_new_container "$service" "$old_digest" "$new_digest" "$memory_nodes" ||
    go_on_with_old_container $? "$service" "$state" "$exit_seconds"
  note_mounted_files "$service"
  remove_unused_secrets
}

do_stop() {
  take_arguments service seen_digest exit_seconds
  state=$(state_of "$service") || die "$state"
  [ "$state" = running ] || exit 0
  check_seen "$service" "$seen_digest"
  end_past_reboot 2>/dev/null
  stop_container "$service" "$exit_seconds"
}

# restart < secrets
do_restart() {
  take_arguments service seen_digest exit_seconds
  state=$(state_of "$service") || die "$state"
  [ "$state" != none ] || die "E_SWAP the container $service is gone"
  check_seen "$service" "$seen_digest"
  keep_secrets "$service"
  note_neighbours
  if needs_own_stop "$service" "$state" "$exit_seconds"; then
    stop_container "$service" "$exit_seconds" && docker start "$service"
  else
    docker restart "$service"
  fi || exit
  note_mounted_files "$service"
}

# pull < settings of docker with a login, or nothing
do_pull() {
  take_arguments image seconds
  docker image inspect "$image" >/dev/null 2>&1 && exit 0
  # Only this user may read $tmp.
  has_login=''
  if [ -s "$payload" ]; then mkdir "$tmp/login" && cp "$payload" "$tmp/login/config.json" && has_login=yes; fi
  timeout "$seconds" docker ${has_login:+--config "$tmp/login"} pull --quiet "$image"
  code=$?
  rm -rf "$tmp/login"
  [ "$code" != 124 ] || echo "E_PULL_SLOW $image did not arrive within $seconds s"
  exit "$code"
}

do_logs() {
  take_arguments service lines
  docker logs --tail "$lines" "$service"
}

do_endReboot() { write "$dir/state/reboot" "done $(date +%s)" || die "$dir/state/reboot cannot be written"; }

# --- the steps of activate

# replaceable_digest SERVICE STATE SEEN_DIGEST NEW_DIGEST: prints the digest of its container, which must be the one that the
# plan saw, or the new one from a killed run
replaceable_digest() (
  digest=''
  if [ "$2" != none ]; then
    digest=$(digest_of "$1") || die "$digest"
    [ -n "$digest" ] || die "E_NAME_TAKEN the container $1 was not made by this tool"
  fi
  [ "$digest" = "$3" ] || [ "$digest" = "$4" ] || refuse_other_container "$digest" "$3"
  printf %s "$digest"
)

# check_data_folders SERVICE STATE NEW_MOUNTS: no service starts without its data. Prints the empty storage folders that it
# will no longer mount. A compute node has only a cache.
check_data_folders() (
  dropped=''
  if [ "$2" != none ] && [ "$1" != starrocks-cn ]; then
    old_mounts=$(mounts_of "$1") || die "$old_mounts"
    dropped=$(printf '%s\n' "$old_mounts" | while read -r inside folder; do check_old_mount "$1" "$inside" "$folder" "$3"; done) ||
      die "${dropped##*"$line_end"}"
  fi
  check_no_partial_copy "$3"
  printf %s "$dropped"
)

# check_old_mount SERVICE PATH_IN_CONTAINER FOLDER NEW_MOUNTS: its data must stay, or be whole in the new folder. Prints a
# storage folder that nothing replaces.
check_old_mount() {
  case $line_end$4$line_end in
    *"$line_end$2 $3$line_end"*) ;;
    *"$line_end$2 "*)
      new_folder=${4#*"$2 "} new_folder=${new_folder%%"$line_end"*}
      is_whole_copy "$1" "$3" "$new_folder" || was_moved_by_hand "$3" "$new_folder" ||
        die "E_DATA_MOVED its data lies in $3, and $new_folder would be mounted"
      # StarRocks would find each tablet twice.
      case $4$line_end in *" $3$line_end"*) die "E_DATA_MOVED $3 and its copy in $new_folder would both be mounted" ;; esac
      ;;
    *) case $2 in */be/storage | */be/storage-[0-9]*) check_no_tablets "$3" && printf '%s\n' "$3" ;; esac ;;
  esac
}

# check_no_tablets FOLDER: a BE must have created it, and it holds no `data/<shard>/<tablet>` (tablet_manager.cpp). An
# unmounted disk lacks the files of a BE, so it never counts as empty.
check_no_tablets() {
  { [ -e "$1/cluster_id" ] && [ -d "$1/data" ] && [ -z "$(find "$1/data" -mindepth 2 -maxdepth 2 -print -quit 2>&1)" ]; } ||
    die "E_DATA_MOVED tablets lie in $1, or nobody can tell, and it would not be mounted any more"
}

# exit_if_active SERVICE STATE: for a container with the new digest. An adopted or unconfined one is replaced all the same.
exit_if_active() {
  [ "$2" = running ] && ! is_adopted "$1" && ! is_unconfined "$1" || return 0
  # Docker says that a paused container runs.
  docker unpause "$1" >/dev/null 2>&1
  exit 0
}

# check_mounted_files UPLOAD SERVICE: its fe_files or be_files must be there. Compose would say so too, but only when the old
# container may be gone.
check_mounted_files() {
  mounted_files_in "$dir/.staged/$1/docker-compose.yml" "$2" | while read -r mounted_file; do
    timeout 20 stat -L "$mounted_file" >/dev/null 2>&1 || case $? in
      124 | 143) die "$mounted_file does not answer there, so its mount may hang: repair that mount" ;;
      *) die "$mounted_file is missing there: put it there, or correct fe_files and be_files in cluster.yaml" ;;
    esac
  done || exit 1
}

# mounted_files_in COMPOSE_FILE SERVICE
mounted_files_in() {
  awk -v service="$2:" '/^  [a-z]/ { is_other = $1 != service } !is_other && sub(/^ *source: \//, "/")' "$1" 2>/dev/null
}

# note_mounted_files SERVICE: with these checksums, a file that is only written again does not count as changed. observe.sh
# compares no file of over 64 MiB.
note_mounted_files() (
  case $1 in starrocks-[fb]e* | starrocks-cn) ;; *) exit 0 ;; esac
  note=$dir/state/${1#starrocks-}/mounted.sha256
  sums=$(mounted_files_in "$(our_file docker-compose.yml)" "$1" | while read -r file; do
    timeout 5 find -L "$file" -maxdepth 0 -type f -size -67108865c -exec sha256sum {} + || break
  done)
  # A file may be a short password.
  if [ -n "$sums" ]; then make_parent "$note" && umask 077 && write "$note" "$sums"; elif [ -e "$note" ]; then rm -f "$note"; fi
  exit 0
) 2>/dev/null

# keep_for_fallback SERVICE OLD_DIGEST LEADER_DIGEST PATH...: copies the FE's files for fall-back.sh, once for each definition
# that leads, because a later definition has not led yet. Without a LEADER_DIGEST, the FE cannot go back, and the copy goes.
# Replaced secrets stay only until the session ends. A full disk stops nothing, because the deploy may be its repair.
keep_for_fallback() (
  [ "$1" = starrocks-fe ] || exit 0
  kept=$dir/.staged/.fallback digest=$2 leader=$3
  shift 3
  [ -e "$tmp/fe-secrets" ] || [ ! -e "$dir/state/fe/secrets" ] || cp "$dir/state/fe/secrets" "$tmp/fe-secrets"
  [ ! -e "$kept" ] || grep -q "^$leader " "$kept/digests" || rm -rf "$kept"
  [ -n "$leader" ] && mkdir -m 700 "$kept" || exit 0
  for path; do
    [ ! -e "$dir/$path" ] || { make_parent "$kept/$path" && cp -p "$(our_file "$path")" "$kept/$path"; } || exit 0
  done
  write "$kept/digests" "$leader $digest"
) 2>/dev/null

# keep_secrets SERVICE: writes the payload, if there is one, where with-secrets.sh reads it. Only this user may read it.
keep_secrets() {
  [ -s "$payload" ] || return 0
  secrets_file=$dir/state/${1#starrocks-}/secrets
  { make_parent "$secrets_file" && (umask 077 && put "$secrets_file" <"$payload"); } || die "$secrets_file cannot be written"
}

# Tells each BE what its start script needs from the records of other nodes, which its container does not mount: the FEs that
# the machine knows, and the ids of the other BEs. Only a BE with a new folder depends on it, so a full disk stops nothing.
note_neighbours() (
  for own in "$dir"/state/be "$dir"/state/be-[0-9]*; do
    [ -d "$own" ] || continue
    note=$(
      print_words peer "$dir/state/fe/peers"
      for other in "$dir"/state/be*/member; do
        [ "$other" = "$own/member" ] || print_words owner "${other%/*}/starrocks-ha.owner"
      done
    )
    if [ -n "$note" ] || [ -e "$own/neighbours" ]; then write "$own/neighbours" "$note"; fi
  done
  exit 0
) 2>/dev/null

# print_words NAME FILE: prints each of its lines after the name. A container may have put a link to any file there.
print_words() {
  [ -f "$2" ] && [ ! -L "$2" ] || return 0
  while read -r line || [ -n "$line" ]; do printf '%s %s\n' "$1" "$line"; done <"$2"
}

# keep_first_image TEXT: writes it where fe-entrypoint.sh reads it. `none` removes that of an earlier bootstrap.
keep_first_image() {
  case $1 in
    '') ;;
    none) rm -f "$dir/state/fe/first-image" ;;
    *) make_parent "$dir/state/fe/first-image" && (umask 077 && write "$dir/state/fe/first-image" "$1" && sync "$dir/state/fe/first-image" "$dir/state/fe") ;;
  esac || die "$dir/state/fe/first-image cannot be written"
}

# Deletes the secrets that no container reads at its start, neither an existing one nor one that Compose would make. They
# stay if Docker or the Compose file cannot tell.
remove_unused_secrets() (
  for file in "$dir"/state/*/secrets; do
    [ -e "$file" ] || continue
    node=${file%/secrets}
    node=${node##*/}
    case $node in fe | be | be-[0-9] | be-[0-9][0-9] | cn) ;; *) continue ;; esac
    state=$(state_of "starrocks-$node") || continue
    readers=$(cat "$(our_file docker-compose.yml)" && { [ "$state" = none ] || docker inspect "starrocks-$node"; }) || continue
    case $readers in *"/state/$node/secrets"*) ;; *) rm -f "$file" ;; esac
  done
  exit 0
) 2>/dev/null

# keep_java_functions SERVICE STATE: copies their jars out of a container whose entrypoint did not keep them on the machine
# yet. If that fails, StarRocks downloads them again.
keep_java_functions() (
  case $1 in
    starrocks-fe) exit 0 ;;
    starrocks-cn) jars=$dir/state/be-cn/udf ;;
    *) jars=$dir/state/${1#starrocks-}/udf ;;
  esac
  [ "$2" != none ] && [ ! -e "$jars" ] || exit 0
  rm -rf "$jars.new"
  make_parent "$jars" && docker cp "$1:/opt/starrocks/be/lib/udf" "$jars.new" && mv -T "$jars.new" "$jars"
) >/dev/null 2>&1

# retire_storage_and_install SERVICE STATE DROPPED_STORAGE MARKER UPLOAD PATH...: a running BE may still get a tablet in a
# folder that it drops, so it stops for the last look at them. If anything fails, it runs on with its old files.
retire_storage_and_install() (
  service=$1 state=$2 dropped=$3 marker=$4 upload=$5
  shift 5
  adopted=$(adopted_mounts) || die "$adopted"
  { [ -z "$dropped" ] || retire_storage "$service" "$state" "$dropped" "$marker"; } &&
    install_with_definitions "$upload" "$service" "$adopted" "$@" && exit 0
  [ -z "$dropped" ] || [ "$state" != running ] || docker start "$service"
  exit 1
)

# retire_storage SERVICE STATE FOLDERS MARKER
retire_storage() (
  [ "$2" != running ] || docker stop "$1" || die "$1 cannot be stopped"
  printf '%s\n' "$3" | while read -r folder; do
    check_no_tablets "$folder"
    printf '%s\n' "$4" | put "$folder.retired" || exit 1
  done
)

# stop_old_container SERVICE STATE EXIT_SECONDS: does what Compose cannot. It lets no FE end its queries, sends only the
# image's stop signal, and replaces only its own containers.
stop_old_container() {
  if needs_own_stop "$1" "$2" "$3"; then stop_container "$1" "$3"; fi
  [ "$2" != none ] && is_adopted "$1" || return 0
  { docker stop "$1" && docker rm "$1"; } || die "$1, which was made by hand, could not be replaced"
  set_record adopted "$1"
}

# start_new_container SERVICE OLD_DIGEST NEW_DIGEST MEMORY_NODES
start_new_container() (
  service=$1 memory_nodes=$4
  cd "$dir" || die "$dir is gone"
  forget_variables "$(our_file .env)"
  # A container that has taken over settings may have the label of the new one already.
  case $2 in '' | "$3") set -- ;; *) set -- --force-recreate ;; esac
  if [ -n "$memory_nodes" ]; then
    # Compose has no key for the memory of NUMA nodes. Docker keeps them for later starts.
    compose up --no-start --no-deps --pull never "$@" "$service" && docker update --cpuset-mems "$memory_nodes" "$service" || exit
    set --
  fi
  compose up -d --no-deps --pull never "$@" "$service" || exit
  # It has started with all settings. If this fails, it is restarted once more at worst.
  [ ! -s "$dir/state/live" ] || set_record live "$service"
  rm -f "$tmp/stopped-for-copy"
  exit 0
)

# go_on_with_old_container EXIT_CODE SERVICE STATE EXIT_SECONDS: Compose could not make the new one
go_on_with_old_container() {
  start_after_failed_move
  if needs_own_stop "$2" "$3" "$4"; then docker start "$2" >/dev/null 2>&1; fi
  exit "$1"
}

# compose ARGUMENT...: reads our files, also while they wait for an adopted container
compose() {
  [ ! -e "$dir/.held/.env" ] || set -- --env-file "$dir/.held/.env" "$@"
  case $(command -v docker) in
    /snap/*)
      # AppArmor lets Docker from a snap start no program in a container with this option.
      sed 's/no-new-privileges:true/no-new-privileges:false/' "$(our_file docker-compose.yml)" |
        docker compose --project-directory "$dir" -f - "$@"
      return
      ;;
  esac
  [ ! -e "$dir/.held/docker-compose.yml" ] || set -- -f "$dir/.held/docker-compose.yml" "$@"
  docker compose --project-directory "$dir" "$@"
}

# --- stopping

# needs_own_stop SERVICE STATE EXIT_SECONDS: succeeds for a running FE that gets time to end its queries, and a running HAProxy
needs_own_stop() { [ "$2" = running ] && { [ "${3:-0}" != 0 ] || [ "$1" = starrocks-haproxy ]; }; }

# stop_container SERVICE EXIT_SECONDS: an FE may use so many seconds to end by itself after its queries. That signal must
# reach the FE alone: the shell that started it would end first.
stop_container() (
  needs_own_stop "$1" running "$2" || exec docker stop "$1"
  if [ "$1" = starrocks-haproxy ]; then
    # A container that has run since 0.12.0 or earlier ignores the USR1 of `docker stop`. If its files have just changed, it
    # also takes connections again after the first TERM.
    docker kill --signal TERM "$1"
  else
    # shellcheck disable=SC2016 # the container's shell expands it
    ask_to_exit='fe=$(cat /opt/starrocks/fe/bin/fe.pid) && kill -USR1 "$fe" && while kill -0 "$fe"; do sleep 0.1; done'
    timeout "$2" docker exec "$1" sh -c "$ask_to_exit"
  fi >/dev/null 2>&1
  # Docker starts a container again that ends by itself. A new entrypoint ignores TERM until it has set its trap, and
  # `docker stop` sends that signal only once, then waits for a minute. So send it again.
  while sleep 2; do docker kill --signal TERM "$1"; done >/dev/null 2>&1 9>&- &
  repeater=$!
  docker stop "$1"
  code=$?
  kill "$repeater"
  exit "$code"
)

# A reboot that is over explains no later stop.
end_past_reboot() {
  read -r reboot_note <"$dir/state/reboot" || return 0
  boot=$(boot_id) || die "$boot"
  case $reboot_note in "due $boot") ;; due*) do_endReboot ;; esac
}

# Prints the id that the kernel gives to each boot. Tests name another file.
boot_id() (
  read -r id <"${BOOT_ID_FILE:-/proc/sys/kernel/random/boot_id}" || die 'the boot id of the kernel cannot be read'
  printf %s "$id"
)

# --- what a container is

# state_of SERVICE: prints running, there or none. Fails if docker does not answer: silence never means "none".
state_of() (
  if said=$(docker inspect --format '{{.State.Running}}' "$1" 2>&1); then
    case $said in *true) echo running ;; *) echo there ;; esac
    exit 0
  fi
  case $said in
    # An image of that name answers too, but has no state. A missing socket is "no such file" since Docker 29.
    *[Nn]'o such object'* | *[Nn]'o such container'* | *'no entry for key'*) echo none ;;
    *) die "$said" ;;
  esac
)

# inspect SERVICE FORMAT
inspect() (
  said=$(docker inspect --format "$2" "$1" 2>"$tmp/complaint") || die "$(cat "$tmp/complaint")"
  printf '%s\n' "$said"
)

# identity_of SERVICE: prints the id of its container, a blank, and the digest in its label, if it has one
identity_of() (
  said=$(inspect "$1" '{{.Id}} {{index .Config.Labels "starrocks-ha.digest"}}') || die "$said"
  printf '%s\n' "${said%<no value>}"
)

# digest_of SERVICE: prints the digest of what it has: that of its label, unless it has taken over settings since, or the
# one recorded when it was adopted
digest_of() (
  identity=$(identity_of "$1") || die "$identity"
  id=${identity%% *} label=${identity#* }
  if [ -z "$label" ]; then
    recorded_digest adopted "$1" "$id"
  else
    with_live_settings=$(recorded_digest live "$1" "$label")
    printf '%s\n' "${with_live_settings:-$label}"
  fi
)

# check_seen SERVICE SEEN_DIGEST: an operation touches only the container that the plan saw
check_seen() {
  found_digest=$(digest_of "$1") || die "$found_digest"
  [ "$found_digest" = "$2" ] || refuse_other_container "$found_digest" "$2"
}

# refuse_other_container FOUND_DIGEST SEEN_DIGEST
refuse_other_container() { die "E_SWAP it carries the digest ${1:-none}, and ${2:-none} was seen"; }

# is_adopted SERVICE
is_adopted() {
  [ -s "$dir/state/adopted" ] || return 1
  candidate=$(identity_of "$1") || die "$1 cannot be read: $candidate"
  grep -q "^$1 ${candidate%% *} " "$dir/state/adopted"
}

# is_unconfined SERVICE: succeeds for a container from 0.11.0 or earlier, which mounts all of state/
is_unconfined() { mounts_of "$1" | grep -q '^/opt/starrocks/run/state '; }

# mounts_of SERVICE
mounts_of() (
  mounts=$(inspect "$1" '{{range .Mounts}}{{.Destination}} {{.Source}}{{"\n"}}{{end}}') || die "the mounts of $1 cannot be read: $mounts"
  printf '%s\n' "$mounts"
)

# adopted_mounts [SERVICE]: prints the mounts of all adopted containers, and of this one, each after its service
adopted_mounts() (
  [ $# -gt 0 ] || [ -s "$dir/state/adopted" ] || exit 0
  all=''
  for service in "$@" $(sed 's/ .*//' "$dir/state/adopted" 2>/dev/null); do
    state=$(state_of "$service") || die "$state"
    [ "$state" != none ] || continue
    [ "$service" = "${1-}" ] || is_adopted "$service" || continue
    mounts=$(mounts_of "$service") || die "$mounts"
    all=$all$(printf '%s\n' "$mounts" | sed "s/^/$service /")$line_end
  done
  printf %s "$all"
)

# recorded_digest FILE SERVICE KEY: prints what state/FILE has for it
recorded_digest() { [ ! -r "$dir/state/$1" ] || sed -n "s/^$2 $3 \([0-9a-f]\{64\}\)\$/\1/p" "$dir/state/$1"; }

# set_record FILE SERVICE [KEY VALUE]: replaces what state/FILE has for the service
set_record() {
  {
    grep -v "^$2 " "$dir/state/$1" 2>/dev/null
    [ $# -eq 2 ] || printf '%s %s %s\n' "$2" "$3" "$4"
  } | put "$dir/state/$1"
}

# --- data that moves to another folder: move-data.sh makes the copies, each with a note in this file
copy_note=.starrocks-ha-copy

# noted FOLDER WORD: prints what the note there says after this word
noted() { sed -n "s/^$2 //p" "$1/$copy_note" 2>/dev/null; }

# last_start_of SERVICE: a copy lacks whatever was written after this time
last_start_of() { docker inspect --format '{{.State.StartedAt}}' "$1" 2>/dev/null || echo never; }

# is_whole_copy SERVICE OLD NEW: succeeds if the new folder has all data of the old one, and the service did not run since
is_whole_copy() {
  [ "$(noted "$3" from)" = "$2" ] && [ "$(noted "$3" whole)" = "$(last_start_of "$1")" ] && [ "$(state_of "$1")" = there ]
}

# was_moved_by_hand OLD NEW: succeeds if the new folder has data, and nothing is left in the old one
was_moved_by_hand() { { [ -s "$2/cluster_id" ] || [ -s "$2/image/VERSION" ]; } && is_empty "$1"; }

# is_empty FOLDER: a missing one is, and one that cannot be read is not
is_empty() { [ ! -e "$1" ] || [ -z "$(find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit 2>&1)" ]; }

# find_node_files FOLDER ACTION...: runs that action of find for each thing that a node has put into the folder
find_node_files() (
  folder=$1
  shift
  find "$folder/" -mindepth 1 -maxdepth 1 ! -name 'starrocks-ha-moved*' ! -name lost+found "$@"
)

# check_no_partial_copy MOUNTS
check_no_partial_copy() {
  printf '%s\n' "$1" | while read -r _ mounted_folder; do
    [ ! -e "$mounted_folder/$copy_note" ] || [ -n "$(noted "$mounted_folder" whole)" ] ||
      die "E_DATA_MOVED $mounted_folder holds only a part of the data of $(noted "$mounted_folder" from)"
  done || exit 1
}

# Starts the service that was stopped for the last copy, as it was.
start_after_failed_move() {
  [ -e "$tmp/stopped-for-copy" ] || return 0
  read -r stopped_service <"$tmp/stopped-for-copy"
  rm -f "$tmp/stopped-for-copy"
  docker start "$stopped_service" >/dev/null 2>&1
}
