# Observes one machine and changes nothing. POSIX sh; needs coreutils, grep, sed, awk, GNU find, util-linux, and docker
# if it is there. No here-document: bash before 5.1 writes each to a file, which fails on a full disk.
#
#   observe.sh [inside MEMORY] DEPLOY_DIR [docker SECONDS] [again] [fe META STATE COPY] [be NAME STATE COPY COUNT FOLDER...]...
#              [conf PATH SHA256]... [mounted SERVICE PATH]... [port N]... [image REF]... [private LOGS FOLDERS] [disk PATH...]
#
# Prints one line `seen base64`: facts, each `name bytes`, a newline, so many bytes, a newline; the last one is `end`.
# Starting programs is slow, so the shell does what it can itself, and `again` skips what does not change within a run
# (the releases of docker and Compose, which cost as much as all the rest). `inside` is for a session, which encodes its
# answers, knows the owner of the lock, and keeps the folder MEMORY until it ends.
#
# observation.ts puts open-folders.sh and the lists `PLACE_records` of node-records.ts in front of this text.
#
# The list of steps is at the end. `$( )` starts a process too, so a function returns text in a variable that its comment names.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1

line_end='
'
facts=''
# fact NAME TEXT
fact() { facts="$facts$1 ${#2}$line_end$2$line_end"; }
# read_first_line FILE: sets `line` to its first line
read_first_line() {
  line=''
  [ ! -r "$1" ] || read -r line <"$1" || :
}
# read_text FILE: sets `text` to the text of a small file
read_text() {
  text=''
  while IFS= read -r line || [ -n "$line" ]; do text=$text$line$line_end; done <"$1"
}

# Without one of these, existing data could look missing.
report_missing_tools() {
  for tool in awk find flock grep sed sha256sum tar timeout; do
    command -v "$tool" >/dev/null 2>&1 || fact lacking "$tool"
  done
}

# Other finds lack -printf, and busybox lacks the other options too.
check_find() { find / -maxdepth 0 -printf '' -quit 2>/dev/null || fact lacking 'find of GNU findutils'; }

# --- docker: missing, forbidden and stopped need three different fixes
# With all fields, Docker would measure the files of every container. That is slow, and fails if one of them vanishes meanwhile.
listed_fields='{"ID":{{json .ID}},"Names":{{json .Names}},"Image":{{json .Image}},"Command":{{json .Command}},"Labels":{{json .Labels}}}'
# try_docker ARGUMENT...: sets `docker_answer` to its answer or error, and `docker_code`; one that hangs must not block the rest
try_docker() {
  docker_answer=$(timeout "$docker_seconds" docker "$@" 2>&1)
  docker_code=$?
  # 124 is the code of `timeout`, and 143 that of busybox's.
  case $docker_code in 124 | 143) docker_answer=no-answer ;; esac
  return "$docker_code"
}
# ask_docker ARGUMENT...: prints the answer without warnings
ask_docker() { timeout "$docker_seconds" docker "$@" 2>/dev/null; }
# inspect_containers LIST: sets `container_ids` and `inspected` to our containers, and to hand-made ones of the same names,
# which can be adopted. If one disappears meanwhile, docker fails but prints the others. A timeout must fail: the machine
# would seem to have none.
inspect_containers() {
  container_ids=$(printf '%s\n' "$1" |
    sed -nE '/starrocks-ha\.cluster=|"Names":"starrocks-(fe|cn|be(-[0-9]+)?)"/s/.*"ID":"([0-9a-f]*)".*/\1/p') || return 1
  # shellcheck disable=SC2086 # ids are hexadecimal words
  [ -z "$container_ids" ] || inspected=$(ask_docker inspect $container_ids) || case $? in 124 | 143) return 1 ;; esac
}
is_podman() {
  try_docker --version
  case $docker_answer in *podman*) ;; *) return 1 ;; esac
}
# find_containers: sets `engine`, `compose`, `container_list` and `has_docker`, or reports why Docker does not answer
find_containers() {
  engine='' compose=''
  if ! command -v docker >/dev/null 2>&1; then
    fact docker-error not-installed
  elif [ -z "$is_repeat" ] && is_podman; then
    fact docker-error podman
  elif [ -z "$is_repeat" ] && ! { try_docker version --format '{{.Server.Version}}' && engine=${docker_answer##*"$line_end"}; }; then
    fact docker-error "$(printf %.1000s "$docker_answer")"
  elif [ -z "$is_repeat" ] && ! { try_docker compose version --short && compose=${docker_answer##*"$line_end"}; }; then
    case $docker_answer in no-answer) fact docker-error no-answer ;; *) fact docker-error no-compose ;; esac
  elif ! try_docker ps -a --no-trunc --format "$listed_fields"; then
    fact docker-error "$(printf %.1000s "$docker_answer")"
  elif container_list=$docker_answer && ! inspect_containers "$container_list"; then
    fact docker-error no-answer
  else
    has_docker=yes
  fi
}

# report_unproven_docker INSPECTED
report_unproven_docker() {
  # A Docker that has run a container of ours is fit for it, unless it is that of another machine.
  case ${is_repeat:-${DOCKER_HOST:-${DOCKER_CONTEXT:-$1}}} in
    yes | *'"StartedAt": "'[1-9]* | *'"StartedAt":"'[1-9]*) ;;
    *)
      read_first_line /proc/sys/kernel/hostname
      fact hostname "$line"
      fact docker-host "$(ask_docker context inspect --format '{{.Endpoints.docker.Host}}')"
      fact docker-info "$(ask_docker info --format '{{.DockerRootDir}}{{"\n"}}name {{.Name}}{{"\n"}}system {{.OperatingSystem}}{{"\n"}}{{json .SecurityOptions}}')"
      ;;
  esac
}

# report_exits INSPECTED: if Docker has restarted a container, reports the machine's uptime, the start of its first process,
# and the last kills of the kernel
report_exits() {
  case $1 in *'"RestartCount": '[1-9]* | *'"RestartCount":'[1-9]*) ;; *) return ;; esac
  fact uptime "$(cat /proc/uptime /proc/1/stat 2>/dev/null)"
  fact kills "$(timeout 3 dmesg 2>/dev/null | grep -i 'out of memory: killed process' | tail -n 20)"
}

# report_hand_made LIST INSPECTED: `adopt` compares their conf files and variables with ours
report_hand_made() {
  by_hand=$(printf '%s\n' "$1" | sed -nE '/starrocks-ha\.cluster=/!s/.*"Names":"(starrocks-(fe|cn|be(-[0-9]+)?))".*/\1/p')
  for name in $by_hand; do
    kind=${name#starrocks-} kind=${kind%%-*}
    text=$(ask_docker exec "$name" cat "/opt/starrocks/$kind/conf/$kind.conf" | head -c 100000)
    fact conf "$name$line_end$text$line_end"
  done
  if [ -n "$by_hand" ]; then
    image_ids=$(printf '%s\n' "$2" | awk -F '"' '$2 == "Image" && $4 ~ /^sha256:/ { print $4 }')
    # shellcheck disable=SC2086 # ids are words
    fact image-env "$(ask_docker image inspect --format '{{.Id}} {{json .Config.Env}}' $image_ids)"
  fi
}

report_docker() {
  find_containers
  [ -n "$has_docker" ] || return 0
  fact docker "$engine$line_end$compose"
  report_unproven_docker "$inspected"
  fact containers "$container_list"
  [ -z "$container_ids" ] || fact inspected "$inspected"
  [ -n "$session_memory" ] || report_exits "$inspected"
  report_hand_made "$container_list" "$inspected"
}

# find_existing PATH: sets `existing_path` to it, or to its nearest parent that exists
find_existing() {
  existing_path=/${1#/}
  while [ ! -e "$existing_path" ]; do existing_path=${existing_path%/*} existing_path=${existing_path:-/}; done
}

# report_unreadable PATH...: reports what this user may not read. If that counted as empty, a machine with data would pass for a
# new one.
report_unreadable() {
  for checked_path in "$@"; do
    find_existing "$checked_path"
    if [ -d "$existing_path" ]; then [ -x "$existing_path" ] || fact unseen "$existing_path"; fi
    if [ "$existing_path" = "$checked_path" ]; then [ -r "$existing_path" ] || fact unseen "$existing_path"; fi
  done
}

# --- files of this tool

# report_files: also sets `file_hashes`
report_files() {
  staged=''
  file_hashes=$(find . -printf '' \( -path ./data -o -path ./log -o -path ./state -o -path ./.staged -o -path ./replaced \) -prune -o -type f \
    ! -name '.lock*' ! -name '*.starrocks-ha-new' -exec sha256sum {} + 2>/dev/null) || check_find
  fact files "$file_hashes"
  for upload in .staged/*; do [ ! -d "$upload" ] || staged=$staged${upload#.staged/}$line_end; done
  fact staged "$staged"
}

# report_edited_files: reports the conf and env files of nodes that came with no upload, be they in place or the copies of a
# node's start. A file of an earlier version of the program differs from the compiled one too, but an upload has brought it.
report_edited_files() {
  uploads=$(sha256sum .staged/*/conf/*/*.conf .staged/*/*.env 2>/dev/null)
  # If somebody has deleted the uploads, nothing tells our files from others.
  [ -n "$uploads" ] || return 0
  edited=$(sha256sum conf/*/[fb]e.conf conf/cn/cn.conf starrocks-*.env state/*/started.conf state/*/started.env 2>/dev/null |
    while read -r sum file; do
      case $uploads in *"$sum"*) ;; *) grep -qs "$sum" state/uploaded || printf '%s\n' "$file" ;; esac
    done)
  [ -n "$edited" ] || return 0
  for file in $edited; do fact edited "$file$line_end$(head -c 100000 "$file")$line_end"; done
  # shellcheck disable=SC2086 # these paths are words
  fact written "$(find $edited state/*/started.* .staged/* -maxdepth 0 -printf '%p\n%T@\n' 2>/dev/null)$line_end"
  for file in .staged/*/.env .staged/*/conf/*/[fb]e.conf .staged/*/conf/cn/cn.conf .staged/*/starrocks-*.env; do
    [ ! -r "$file" ] || { read_text "$file" && fact uploaded "$file$line_end$text"; }
  done
}

report_state_notes() {
  if [ -r state/deployed.json ]; then read_text state/deployed.json && fact marker "$text"; fi
  if [ -s state/adopted ]; then
    read_text state/adopted && fact adopted "$text"
    for file in conf/*/*.conf starrocks-*.env; do
      [ ! -r "$file" ] || fact in-place "$file$line_end$(head -c 100000 "$file")$line_end"
    done
    fact entrypoints "$(grep -ls 'STARROCKS_ROOT:-/opt/starrocks' run/bin/*-entrypoint.sh)"
  fi
  if [ -s state/declined ]; then read_text state/declined && fact declined "$text"; fi
  if [ -s state/changing ]; then read_text state/changing && fact changing "$text"; fi
  if [ -s state/image-versions ]; then read_text state/image-versions && fact image-versions "$text"; fi
  if [ -s state/live ]; then read_text state/live && fact live "$text"; fi
  if [ -r state/definitions ]; then read_text state/definitions && fact definitions "$text"; fi
}

report_virtual_ip() {
  # keepalived.sh writes it. The kernel lists each IPv4 address of the machine as a route to itself, and each IPv6 address
  # as 32 digits.
  read_first_line data/keepalived/state
  [ -z "$line" ] || fact keepalived "$line $(awk -v wanted="${line%% *}" '
    function digits(text,   group, n, i, all) {
      n = split(text, group, ":")
      for (i = 1; i <= n; i++) all = all substr("0000" group[i], length(group[i]) + 1)
      return all
    }
    BEGIN {
      if (wanted ~ /:/) {
        ARGV[1] = "/proc/net/if_inet6"
        split(wanted, half, "::"); front = digits(half[1]); back = digits(half[2])
        while (length(front back) < 32) front = front "0"
      }
    }
    $1 == "|--" { at = $2 }
    (at == wanted && $3 == "LOCAL") || (front != "" && $1 == front back) { print "holds"; exit }' /proc/net/fib_trie)"
}

# planner-facts.ts reads these notes of earlier runs once, before a session begins.
report_unreached_removals() {
  # Records of 0.5.0 and earlier have a fixed sentence instead of the field.
  text=$(grep -hoE '"removed_while_unreachable":[^]]*|[^" ]+ leaves the cluster unseen' state/history/*.json 2>/dev/null) && fact left "$text"
}

report_lock() {
  # This shared lock lasts a moment and fails only while a run holds the machine.
  if [ -r .lock ] && ! flock -n -s 9 9<.lock; then
    text='{}'
    [ ! -r .lock.owner ] || read_text .lock.owner
    fact lock "$text"
  fi
}

# Its steps run in deploy_dir.
report_deploy_dir() {
  report_unreadable "$dir" "$dir/state/deployed.json" "$dir/state/adopted" "$dir/.lock" "$dir/.staged"
  cd "$dir" 2>/dev/null || { check_find; return; }
  report_files
  report_state_notes
  report_virtual_ip
  [ ! -s conf/prometheus/password ] || { read_first_line state/prometheus/login; fact metrics-login "$line"; }
  [ -n "$session_memory" ] || report_unreached_removals
  [ -n "$session_memory" ] || report_edited_files
  [ -n "$session_memory" ] || report_lock
  # After the lock: a run closes its entry before it gives up the lock, and must not seem to have died in between.
  if [ -r state/history/open-runs ]; then read_text state/history/open-runs && fact open-runs "$text"; fi
  cd / || exit 1
}

# remembers STATE COPY NAME: succeeds if either copy exists, and sets `copy` to its path and `line` to its text
remembers() {
  for copy in "$1/$3" "$2/$3"; do
    if [ -e "$copy" ]; then read_first_line "$copy" && return; fi
  done
  return 1
}

# filled FOLDER: succeeds if it holds a file, at any depth. The first image of fe-entrypoint.sh does not count.
filled() {
  [ -d "$1" ] || return 1
  for file in "$1"/*; do [ ! -f "$file" ] || return 0; done
  [ -n "$(find "$1" -mindepth 1 -type f ! -name image.0 ! -name checksum.0 -print -quit 2>/dev/null)" ]
}

# journalled FOLDER: succeeds if it holds the BDB journal. With je.* files alone, StarRocks calls it empty and exits.
journalled() {
  for file in "$1"/*.jdb; do [ ! -s "$file" ] || return 0; done
  return 1
}

# add_lines FILE WORD: adds its lines to `fact_text`, each after that word
add_lines() {
  [ -r "$1" ] || return 0
  while read -r line || [ -n "$line" ]; do fact_text="$fact_text$2 $line$line_end"; done <"$1"
}

# add_records FOLDER FILES: adds those of these files that exist to `fact_text`, as node-records.ts reads them
add_records() {
  for record in $2; do
    [ -e "$1/$record" ] || continue
    fact_text="${fact_text}record $record$line_end"
    add_lines "$1/$record" "record $record"
  done
}

# add_newest_image WORD FILE...: adds the highest number of these images to `fact_text`, after that word. Sets `highest`.
add_newest_image() {
  word=$1 highest=-1
  shift
  for image_number; do
    image_number=${image_number##*/image.}
    case $image_number in 0 | *[!0-9]*) ;; *) [ "$highest" -ge "$image_number" ] || highest=$image_number ;; esac
  done
  [ "$highest" = -1 ] || fact_text="$fact_text$word $highest$line_end"
}

# add_stamps FOLDER STATE: adds the stamps of both to `fact_text` (see the entrypoints), and the times at which a node wrote near the
# folder if the machine has no record of that node
add_stamps() {
  # A running node raises that of state/ last, so it is read first.
  read_first_line "$2/starrocks-ha.stamp"
  stamp=$line
  [ -e "$2/member" ] || stamp=,$(find "${1%/image}/" -maxdepth 2 -printf '%Ts\n' 2>/dev/null | sort -n | tail -n 1)
  read_first_line "$1/starrocks-ha.stamp"
  [ -z "$line" ] || has_stamped_data=yes
  fact_text="${fact_text}age $1$line_end$line,$stamp$line_end"
}

# add_metadata_copies META: adds to `fact_text` the time and release, the cluster and the newest image of each copy beside it
add_metadata_copies() {
  for copy in "$1".copy-*; do
    [ -d "$copy" ] || continue
    fact_text="${fact_text}copy-name ${copy##*.copy-}$line_end"
    add_lines "$copy/image/VERSION" copy-version
    add_newest_image copy-image "$copy"/image/image.[0-9]* "$copy"/image/v2/image.[0-9]*
  done
}

# describe_fe META STATE COPY: sets `fact_text`. Metadata is whole only with its role, its version and a journal.
describe_fe() {
  fact_text="meta empty$line_end"
  if [ -s "$1/image/ROLE" ] && [ -s "$1/image/VERSION" ] && journalled "$1/bdb"; then
    fact_text="meta whole$line_end"
    add_stamps "$1/image" "$2"
  elif filled "$1"; then
    fact_text="meta partial$line_end"
  fi
  if [ ! -s "$1/image/VERSION" ] && [ -e "$2/member" ]; then missing_data="${missing_data}image/VERSION $1$line_end"; fi
  # Since 3.5 the image is only in image/v2 (GlobalStateMgr.saveImage).
  add_newest_image image "$1"/image/image.[0-9]* "$1"/image/v2/image.[0-9]*
  [ "$highest" = -1 ] ||
    fact_text=$fact_text$(find "$1/image/image.$highest" "$1/image/v2/image.$highest" -printf 'last-image %s %Ts\n' 2>/dev/null)$line_end
  add_newest_image storage-image "$1"/image/starmgr/image.[0-9]*
  add_lines "$1/image/ROLE" role
  add_lines "$1/image/VERSION" version
  add_lines "$1/image/starrocks-ha.recovery" recovery
  add_records "$1/image" "$fe_metadata_records"
  add_metadata_copies "$1"
  for record in member joining founding refused changed-settings; do
    if remembers "$2" "$3" "$record"; then fact_text="$fact_text$record $line$line_end"; fi
  done
  add_records "$2" "$fe_state_records"
  [ ! -e "$2/has-written" ] || fact_text="${fact_text}has-written$line_end"
  add_lines "$2/loads" loads
  add_lines "$2/peers" peer
  add_lines "$3/peers" peer
}

# lacks_state FOLDER: without the disk, Docker makes empty folders in state/ at boot, and `doctor --fix` may have left its record
lacks_state() {
  for entry in "$1"/state/* "$1"/state/*/*; do
    case $entry in "$1"/state/history/*) ;; *) [ ! -f "$entry" ] || return 1 ;; esac
  done
}

# is_unmounted FOLDER: succeeds if fstab names a disk for it, and nothing is mounted there
is_unmounted() {
  table=${LIBMOUNT_FSTAB:-/etc/fstab}
  [ -r "$table" ] || return 1
  while read -r device at _; do
    case $device in '' | '#'*) continue ;; esac
    case $at in /?*) ;; *) continue ;; esac
    case $1/ in "${at%/}"/*) grep -qF " ${at%/} " /proc/mounts || return 0 ;; esac
  done <"$table"
  return 1
}

# describe_be NAME STATE COPY COUNT FOLDER...: sets `fact_text` to the records of a BE, and to whose data each folder has
describe_be() {
  fact_text="name $1$line_end"
  if remembers "$2" "$3" member; then
    fact_text="${fact_text}member $line$line_end"
    # Below the cluster id, the file names the folders that had data, by their paths in the container.
    add_lines "$copy" carried
  fi
  if [ -e "$2/member" ]; then read_first_line "$2/starrocks-ha.owner" && fact_text="${fact_text}owner $line$line_end"; fi
  add_records "$2" "$be_state_records"
  # The start script of a compute node has a folder of its own.
  case $2 in */cn) line=${2%/*}/be-cn ;; *) line=$2 ;; esac
  if [ -e "$line/has-login" ]; then fact_text="${fact_text}has-login$line_end"; else has_open_backend=yes; fi
  service=$1 state=$2 state_copy=$3 name=storage folders_left=$4
  shift 4
  while [ "$folders_left" -gt 0 ]; do
    declared_storage=$declared_storage$1$line_end
    locate_data "$service" "$name" "$1"
    report_unreadable "$data_folder" "$data_folder/cluster_id"
    # `<cluster id>-<release>` (cluster_id_mgr.cpp); the file is empty until the first heartbeat.
    read_first_line "$data_folder/cluster_id"
    id=${line%%[!0-9]*}
    fact_text="${fact_text}folder ${id:--}$line_end"
    read_first_line "$data_folder/starrocks-ha.owner"
    if is_left_behind "$data_folder" "$line" "$name" "$state" "$state_copy"; then line=''; fi
    fact_text="${fact_text}owned ${line:--} $data_folder$line_end"
    if [ -n "$id" ]; then add_stamps "$data_folder" "$state"; elif [ -e "$state/member" ]; then missing_data="${missing_data}cluster_id $data_folder$line_end"; fi
    if [ -z "$id" ] && is_unmounted "$data_folder"; then fact_text="${fact_text}unmounted $1$line_end"; fi
    number=${name#storage} number=${number#-} name=storage-$((${number:-0} + 1))
    folders_left=$((folders_left - 1))
    shift
  done
}

# is_vacant FOLDER: succeeds if a BE created it and it holds no tablet (`data/<shard>/<tablet>`, tablet_manager.cpp). An
# unmounted disk lacks the files of a BE, so it never counts as empty.
is_vacant() {
  [ -e "$1/cluster_id" ] && [ -d "$1/data" ] && [ -z "$(find "$1/data" -mindepth 2 -maxdepth 2 -print -quit 2>&1)" ]
}

# is_left_behind FOLDER ID NAME STATE COPY: succeeds for the emptied folder of a BE that has left, as in be-entrypoint.sh
is_left_behind() {
  [ -n "$2" ] || return 1
  for member in "$dir"/state/be*/member; do
    if read -r member_id 2>/dev/null <"${member%/*}/starrocks-ha.owner" && [ "$member_id" = "$2" ]; then return 1; fi
  done
  is_vacant "$1" && ! grep -qs "/$3\$" "$4/member" "$5/member"
}

# is_read_only PATH: succeeds if its file system is mounted read-only, which no permission changes
is_read_only() {
  at=$(df -aP "$1" 2>/dev/null | awk 'NR == 2 { print $6 }')
  options=$(awk -v at="$at" '$2 == at { found = $4 } END { print found }' /proc/mounts)
  case ",$options," in *,ro,*) return 0 ;; *) return 1 ;; esac
}

# --- where the data is: a container may mount other folders than those of cluster.yaml, until a deploy has moved it

# find_data_mounts INSPECTED: sets `data_mounts`
find_data_mounts() {
  [ -z "$1" ] || data_mounts=$line_end$(printf '%s\n' "$1" | awk -F '"' '
    BEGIN { name = "-" }
    $2 == "Name" && $4 ~ /^\/starrocks-/ { name = substr($4, 2) }
    $2 == "Source" { source = $4 }
    $2 == "Destination" && $4 ~ /\/(fe\/meta|be\/storage(-[0-9]+)?)$/ { sub(/.*\//, "", $4); print name, $4, source }
  ')$line_end
}

is_bare() { [ -z "$(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit 2>/dev/null)" ]; }

# was_moved_by_hand OLD NEW MOUNTS: succeeds if a person has moved the data into a folder that no container mounts
was_moved_by_hand() {
  case $3 in *" $2$line_end"*) return 1 ;; esac
  { [ -s "$2/cluster_id" ] || [ -s "$2/image/VERSION" ]; } && is_bare "$1"
}

# locate_data SERVICE NAME FOLDER: sets `data_folder` to where this data is: in the folder that the container mounts, or else in the one
# from which FOLDER gets a copy, as long as that is not whole
locate_data() {
  data_folder=$3 whole=yes
  if [ -r "$3/.starrocks-ha-copy" ]; then
    read_text "$3/.starrocks-ha-copy"
    copy_notes="${copy_notes}copy $3$line_end$text"
    case $line_end$text in *"${line_end}whole "*) ;; *) whole='' ;; esac
  fi
  case $data_mounts in
    *"$line_end$1 $2 "*)
      data_folder=${data_mounts#*"$line_end$1 $2 "} data_folder=${data_folder%%"$line_end"*}
      [ "$data_folder" = "$3" ] || former_folders=$former_folders$data_folder$line_end
      if [ "$data_folder" = "$3" ] || [ -r "$3/.starrocks-ha-copy" ] || is_bare "$3"; then return; fi
      if was_moved_by_hand "$data_folder" "$3" "$data_mounts"; then data_folder=$3 moved_by_hand=$moved_by_hand$3$line_end; else occupied_folders=$occupied_folders$3$line_end; fi
      ;;
    *) [ -n "$whole" ] || { data_folder=${text#*from } data_folder=${data_folder%%"$line_end"*}; } ;;
  esac
}

# report_fe META STATE COPY
report_fe() {
  locate_data starrocks-fe meta "$1"
  report_unreadable "$data_folder" "$data_folder/image" "$data_folder/image/VERSION" "$data_folder/bdb" "$2" "$2/member" "$2/peers" "$3" "$3/member" "$3/peers"
  describe_fe "$data_folder" "$2" "$3"
  fact fe "$fact_text"
}

# report_be NAME STATE COPY COUNT FOLDER...
report_be() {
  report_unreadable "$3" "$3/member" "$2" "$2/member"
  describe_be "$@"
  fact be "$fact_text"
}

# report_other_conf PATH SHA256 FILE_HASHES: reports the text of a conf file that is not the compiled one, or is held back
report_other_conf() {
  case $3 in
    *"$2  ./$1"*) ;;
    *) [ ! -r "$dir/$1" ] || fact text "$1$line_end$(head -c 100000 "$dir/$1")$line_end" ;;
  esac
  [ ! -r "$dir/.held/$1" ] || fact text ".held/$1$line_end$(head -c 100000 "$dir/.held/$1")$line_end"
}

# Prints `PATH file TIME BYTES`, `PATH missing` or `PATH other`, after `PATH link TIME` for a link to a file. A folder that this
# user cannot enter may hold the file.
# shellcheck disable=SC2016 # for another shell
describe_file='if [ -f "$1" ]; then
  [ ! -L "$1" ] || stat -c "%n link %Z" "$1"
  exec stat -Lc "%n file %Z %s" "$1"
fi
found=$1
while [ ! -e "$found" ]; do found=${found%/*} found=${found:-/}; done
if [ "$found" != "$1" ] && { [ -x "$found" ] || [ ! -d "$found" ]; }; then echo "$1 missing"; else echo "$1 other"; fi'

# describe_files MOUNTS: asks for each path once, and for all at the same time, so that a mount that hangs hides no other file.
# TERM ends a wait for NFS too, and the timeout of uutils fails to send KILL.
describe_files() {
  printf %s "$1" | awk '!seen[$2]++ { print $2 }' | {
    while read -r path; do timeout 5 sh -c "$describe_file" sh "$path" & done
    wait
  } 2>/dev/null
}

# judge_mounted_file SERVICE PATH DESCRIPTIONS: adds a file that is newer than the last start by a run to `newer_files`, and
# to `files_to_hash` while that stays within `bytes_to_hash`
judge_mounted_file() {
  description=${3##*"$line_end$2 "} description=${description%%"$line_end"*}
  case $description in
    'file '*) description=${description#file } written_at=${description% *} bytes=${description#* } ;;
    missing) fact missing-file "$2"; return ;;
    other) return ;;
    *) fact unanswered-file "$2"; return ;;
  esac

  # A link that points to another file is a change too.
  linked_at=${3##*"$line_end$2 link "} linked_at=${linked_at%%"$line_end"*}
  [ "$written_at" -ge "${linked_at:-0}" ] || written_at=$linked_at

  sums=$dir/state/${1#starrocks-}/mounted.sha256
  if [ -r "$sums" ] && [ "$written_at" -lt "$(stat -c %Y "$sums")" ]; then return; fi
  newer_files="$newer_files $1 $2 $written_at"

  case "$files_to_hash " in *" $2 "*) return ;; esac
  if [ -r "$sums" ] && [ "$bytes" -le "$bytes_to_hash" ]; then
    files_to_hash="$files_to_hash $2" bytes_to_hash=$((bytes_to_hash - bytes))
  fi
}

# has_recorded_content SERVICE PATH CHECKSUMS
has_recorded_content() {
  case $3 in *"  $2$line_end"*) sum=${3%%"  $2$line_end"*} ;; *) return 1 ;; esac
  grep -qsxF "${sum##*"$line_end"}  $2" "$dir/state/${1#starrocks-}/mounted.sha256"
}

# report_mounted_files MOUNTS: MOUNTS has lines `SERVICE PATH`. Takes at most 8 s, whatever the files' number and size.
# shellcheck disable=SC2086 # services and paths are words
report_mounted_files() {
  [ -n "$1" ] || return 0
  descriptions=$line_end$(describe_files "$1")
  newer_files='' files_to_hash='' bytes_to_hash=67108864 checksums=''

  set -f
  set -- $1
  while [ $# -gt 0 ]; do judge_mounted_file "$1" "$2" "$descriptions"; shift 2; done

  [ -z "$files_to_hash" ] || checksums=$(timeout 3 sha256sum $files_to_hash 2>/dev/null)$line_end
  set -- $newer_files
  while [ $# -gt 0 ]; do has_recorded_content "$1" "$2" "$checksums" || fact written-file "$1 $2 $3"; shift 3; done
  set +f
}

# report_vacant_storage MOUNTS DECLARED: a BE may leave a folder behind that nobody declares any more, if that is empty
report_vacant_storage() {
  fact_text=$(printf '%s' "$1" | while read -r _ at one; do
    case $at in storage*) ;; *) continue ;; esac
    case $2 in *"$line_end$one$line_end"*) continue ;; esac
    if [ -n "$one" ] && is_vacant "$one"; then printf '%s\n' "$one"; fi
  done)
  [ -z "$fact_text" ] || fact vacant "$fact_text"
}

report_data_moves() {
  [ -z "$copy_notes" ] || fact copies "$copy_notes"
  [ -z "$occupied_folders" ] || fact taken "$occupied_folders"
  [ -z "$moved_by_hand" ] || fact brought "$moved_by_hand"
}

# report_open_folders LOGS FOLDERS: both are words. A deploy closes neither logs nor deploy_dir, and tries no folder twice.
report_open_folders() {
  read_first_line "$dir/state/unclosable"
  # shellcheck disable=SC2086 # folders are words
  fact open "$(open_folders "$dir" "$uid" "$dir $1 $line" $2)"
}

# report_images REFERENCES: docker prints them in the order of the question and skips missing ones
report_images() {
  fact_text='' ids=''
  # shellcheck disable=SC2086 # a reference is a word
  [ -z "$has_docker" ] || [ -z "$1" ] || ids=$(ask_docker image inspect --format '{{.Id}}' $1) || ids=''
  for reference in $1; do
    id=${ids%%"$line_end"*} ids=${ids#*"$line_end"}
    if [ -n "$has_docker" ] && [ -z "$id" ]; then id=$(ask_docker image inspect --format '{{.Id}}' "$reference"); fi
    fact_text="$fact_text$reference $id$line_end"
  done
  fact images "$fact_text"
}

# report_disks PATH...: reports the access to each, or to its nearest folder that exists. Sets `disk_table` to the lines of df.
report_disks() {
  fact_text='' unmounted_paths=''
  for path; do
    find_existing "$path"
    # The disk is mounted if its folder holds files of a node or of this tool.
    if [ ! -e "$path/cluster_id" ] && [ ! -e "$path/image" ] && is_unmounted "$path" && lacks_state "$path"; then
      unmounted_paths=$unmounted_paths$path$line_end
    fi
    if [ -w "$existing_path" ]; then access=writable; elif is_read_only "$existing_path"; then access=read-only; else access=forbidden; fi
    fact_text=$fact_text$path$line_end$access$line_end
    shift
    set -- "$@" "$existing_path"
  done
  # df skips a path that it cannot read, which would shift the lines of the others. Without -a, uutils also skips file systems
  # that report no size.
  disk_table=$(df -aPk "$@" 2>/dev/null) || disk_table=$(echo head; for path; do df -aPk "$path" 2>/dev/null | tail -n 1 | grep . || echo -; done)
  fact disks "$fact_text"
  fact df "$disk_table"
  if [ -n "$former_folders" ]; then
    fact former "$former_folders"
    fact former-df "$(printf '%s' "$former_folders" | while IFS= read -r path; do df -aPk "$path" 2>/dev/null | tail -n 1 | grep . || echo -; done)"
  fi
  [ -z "$unmounted_paths" ] || fact unmounted "$unmounted_paths"
}

# seek_on_disk FILE FOLDER MOUNT_POINT: prints FOLDER, each place on that disk that ends as FOLDER does and has FILE, and its owner
seek_on_disk() {
  rest=$2/
  while [ -n "$rest" ]; do
    rest=${rest#*/} existing_path=${3%/}/$rest existing_path=${existing_path%/}
    if [ -s "$existing_path/$1" ] && [ ! -e "$existing_path/.starrocks-ha-copy" ] && ! { [ -e "$existing_path.retired" ] && is_vacant "$existing_path"; }; then
      # A node that is joining may have written FILE since this script has missed it.
      [ ! -s "$2/$1" ] || return 0
      read_first_line "$existing_path/starrocks-ha.owner"
      printf '%s\n' "$2" "$existing_path" "${line:--}"
    fi
  done
}

# report_misplaced_data MISSING DISK_TABLE: data that a member's folder lacks is on another disk if disks have changed places
report_misplaced_data() {
  fact_text=''
  [ -z "$1" ] || fact_text=$(printf '%s\n' "$2" | sed -n 's|.*% *\(/.*\)|\1|p' | sort -u | while read -r at; do
    printf %s "$1" | while read -r name path; do seek_on_disk "$name" "$path" "$at"; done
  done)
  [ -z "$fact_text" ] || fact elsewhere "$fact_text$line_end"
}

# --- listeners on the wanted ports: address, port, inode, then the processes that hold the sockets. The kernel names them
# before all other sockets, of which a busy machine has thousands.
listeners() { # PORTS
  awk -v wanted="$1" '
    function number(hex,   i, n) { n = 0; for (i = 1; i <= length(hex); i++) n = n * 16 + index("0123456789ABCDEF", substr(hex, i, 1)) - 1; return n }
    function scan(path,   line, part, at, port) {
      if ((getline line < path) <= 0) return
      while ((getline line < path) > 0) {
        split(line, part)
        if (part[4] != "0A") break
        split(part[2], at, ":"); port = number(at[2])
        if (index(wanted, " " port " ")) print at[1], port, part[10]
      }
    }
    BEGIN { scan("/proc/net/tcp"); scan("/proc/net/tcp6") }
  ' 2>/dev/null
}

# chain(PID) returns three lines: the process and its ancestors, its cgroups, its name; nothing if it has ended. In awk,
# because a shell reads byte by byte, and would start thousands of programs on a machine with many sockets.
# shellcheck disable=SC2016 # for awk
awk_chain='
  function parent(pid,   path, line, part, found) {
    path = "/proc/" pid "/status"
    found = 0
    while ((getline line < path) > 0)
      if (line ~ /^PPid:/) { split(line, part, /[ \t]+/); found = part[2] + 0; break }
    close(path)
    return found
  }
  function chain(pid,   path, line, all, groups, name) {
    path = "/proc/" pid "/cgroup"
    while ((getline line < path) > 0) groups = groups line " "
    close(path)
    path = "/proc/" pid "/comm"
    if ((getline name < path) <= 0) return ""
    close(path)
    for (pid += 0; pid > 1; pid = parent(pid)) all = all (all == "" ? "" : " ") pid
    return all "\n" groups "\n" name "\n"
  }
'

# holders_of INODE...: prints these sockets, each with the process that holds it
holders_of() {
  find /proc/[0-9]*/fd -maxdepth 1 -lname 'socket:*' -printf '%h %l\n' 2>/dev/null |
    awk -v wanted="$*" "$awk_chain"'
      BEGIN { split(wanted, list, " "); for (i in list) inode["socket:[" list[i] "]"] = list[i] }
      $2 in inode && !told[$0]++ { split($1, at, "/"); if ((holder = chain(at[3])) != "") printf "%s\n%s", inode[$2], holder }
    '
}

# recall_holders LISTENERS: sets `text` to the holders of these sockets if this session has found them before. A socket keeps its holder,
# and finding that costs as much as all the rest.
recall_holders() {
  [ -r "$session_memory/sockets" ] || return 1
  read_text "$session_memory/sockets"
  [ "$text" = "$1$line_end" ] && read_text "$session_memory/holders"
}

# find_holders LISTENERS: sets `text` to the holders of these sockets, and `unheld_socket` if one of them has none
find_holders() {
  inodes='' field=0 unheld_socket=''
  for word in $1; do
    field=$((field % 3 + 1))
    [ "$field" != 3 ] || inodes="$inodes $word"
  done
  # shellcheck disable=SC2086 # inodes are numbers
  text=$(holders_of $inodes)$line_end
  for word in $inodes; do
    case $line_end$text in *"$line_end$word$line_end"*) ;; *) unheld_socket=$word ;; esac
  done
}

# report_listeners PORTS
report_listeners() {
  listening=$(listeners "$1")
  if [ -n "$listening" ] && ! recall_holders "$listening"; then
    find_holders "$listening"
    # The holder may have ended meanwhile. A large process even keeps its sockets for seconds after /proc shows none of them.
    # Only root waits for that, because other users never see most holders.
    for pause in 0 1 2; do
      [ -n "$unheld_socket" ] || break
      [ "$pause" = 0 ] || [ "$uid" = 0 ] || break
      sleep "$pause"
      listening=$(listeners "$1")
      find_holders "$listening"
    done
    if [ -n "$session_memory" ] && [ -z "$unheld_socket" ]; then
      { printf '' >"$session_memory/sockets" && printf %s "$text" >"$session_memory/holders" && printf '%s\n' "$listening" >"$session_memory/sockets"; } 2>/dev/null
    fi
  fi
  fact listening "$listening"
  [ -z "$listening" ] || fact holders "$text"
}

# --- the packet filter. Tests set MACHINE_ROOT, and play a machine below that folder.

has_program() { command -v "$1" >/dev/null 2>&1; }

report_filter_obstacle() {
  if ! has_program ip || ! has_program ss; then
    fact no-filter no-iproute
  elif ! has_program nft && ! has_program iptables-restore; then
    fact no-filter no-program
  elif [ ! -d "${MACHINE_ROOT-}/run/systemd/system" ]; then
    grep -qs '^[^#]*firewall/filter.sh load' "${MACHINE_ROOT-}"/etc/default/docker "${MACHINE_ROOT-}"/etc/conf.d/docker || fact no-filter no-boot
  fi
}

# A saved ruleset can bring back our table or chain. The kernel has the lists of callers for as long as it has the chain.
has_filter_rules() {
  for list in "${MACHINE_ROOT-}"/proc/net/xt_recent/starrocks-*; do
    case ${list##*/starrocks-} in
      *-*[!0-9]*) ;;
      refused-?* | seen-?*) return 0 ;;
    esac
  done
  has_program nft && timeout 5 nft list table inet starrocks_ha >/dev/null 2>&1
}

# report_packet_filter PORTS: also reports who is connected to these ports, except for the members in the filter's record
report_packet_filter() {
  report_filter_obstacle
  [ -z "$has_stamped_data" ] || fact stamped yes
  ! has_program ip || fact addresses "$(ip -o address show scope global 2>/dev/null)"
  filter=${MACHINE_ROOT-}/etc/starrocks-ha/firewall
  if [ -r "$filter/record.json" ]; then
    line=$(head -n 1 "$filter/record.json")
    fact filter "$line$line_end$({ cat "$filter/filter.sh" "$filter"/rules.* | sha256sum; timeout 5 sh "$filter/filter.sh" list; } 2>/dev/null)"
  elif has_filter_rules; then
    fact filter no-record
  fi
  ! has_program ss || fact connected "$(ss -tn state established 2>/dev/null | awk -v wanted="$1" -v record="$filter/record.json" '
    BEGIN {
      if ((getline text <record) > 0 && match(text, /"machines":[^}]*/))
        for (n = split(substr(text, RSTART, RLENGTH), words, "\""); n > 0; n--) members[words[n]]
    }
    { sub(/.*:/, "", $3); sub(/:[0-9]+$/, "", $4); plain = $4; gsub(/^\[?::ffff:|\[|\]/, "", plain) }
    index(wanted, " " $3 " ") && !(plain in members) && !told[$3, $4]++ { print $3, $4 }')"
}

# report_downloads PORTS: reports the callers that rest on a connection over which they have fetched far more than they have
# sent, as a Prometheus does between two scrapes. A loader sends more, and a BE that stalls in a clone has bytes queued.
report_downloads() {
  ! has_program ss || fact downloads "$(ss -tni state established 2>/dev/null | awk -v wanted="$1" '
    function figure(name) { return match($0, " " name ":[0-9]+") ? substr($0, RSTART + length(name) + 2) + 0 : 0 }
    /^[0-9]/ { queued = $2; port = $3; sub(/.*:/, "", port); caller = $4; sub(/:[0-9]+$/, "", caller); next }
    index(wanted, " " port " ") && queued == 0 && figure("lastsnd") > 200 &&
      figure("bytes_acked") > 10 * figure("bytes_received") + 2000 && !told[port, caller]++ { print port, caller }')"
}

# StarRocks may also run outside of this tool's containers.
report_starrocks_processes() {
  found=$(grep -lE 'com\.starrocks\.StarRocksF[E]|/be/lib/starrocks_b[e]' /proc/[0-9]*/cmdline 2>/dev/null)
  [ -z "$found" ] || fact starrocks "$(printf '%s\n' "$found" | awk -F / "$awk_chain"'{ printf "%s", chain($3) }')$line_end"
}

# The kernel gives each boot an id, which tells whether a planned reboot has happened.
report_boot() {
  read_first_line "$dir/state/reboot"
  reboot=$line
  read_first_line "${BOOT_ID_FILE:-/proc/sys/kernel/random/boot_id}"
  fact boot "$line"
  [ -z "$reboot" ] || fact reboot "$reboot $line"
}

report_machine() {
  fact uid "$uid"
  read -r _ memory _ </proc/meminfo
  # Whole seconds: the date of uutils prints more digits for %3N than are asked for.
  fact machine "$memory$line_end$(date +%s)$line_end$clock_at_start"
}

print_facts() {
  fact end ''
  if [ -n "$session_memory" ]; then
    printf '\nseen\n%s' "$facts"
  else
    printf '\nseen '
    printf %s "$facts" | base64 -w 0
    echo
  fi
}

# --- the observation

session_memory='' is_repeat=''
[ "$1" != inside ] || { session_memory=$2; shift 2; }
dir=$1
shift
docker_seconds=8
[ "${1-}" != docker ] || { docker_seconds=$2; shift 2; }
[ "${1-}" != again ] || { is_repeat=yes; shift; }
while read -r key uid _; do [ "$key" != Uid: ] || break; done </proc/self/status

# Steps leave these for later steps.
has_open_backend='' has_stamped_data='' has_docker='' inspected='' file_hashes='' ports=' ' images='' mounted_files='' declared_storage=$line_end
# Lines `SERVICE NAME FOLDER` of what the containers mount, and lines `FILE FOLDER` of what a member lacks.
data_mounts='' missing_data=''
# locate_data sorts the folders of nodes whose data is on the move into these.
copy_notes='' occupied_folders='' moved_by_hand='' former_folders=''

report_missing_tools
clock_at_start=$(date +%s)
report_docker
report_deploy_dir
find_data_mounts "$inspected"
while [ $# -gt 0 ]; do
  case $1 in
    fe) report_fe "$2" "$3" "$4"; shift 4 ;;
    be) shift; report_be "$@"; shift $((4 + $4)) ;;
    conf) report_other_conf "$2" "$3" "$file_hashes"; shift 3 ;;
    mounted) mounted_files="$mounted_files$2 $3$line_end"; shift 3 ;;
    port) ports="$ports$2 "; shift 2 ;;
    image) images="$images $2"; shift 2 ;;
    private) report_open_folders "$2" "$3"; shift 3 ;;
    disk) shift; break ;;
    *) exit 64 ;;
  esac
done
report_mounted_files "$mounted_files"
report_vacant_storage "$data_mounts" "$declared_storage"
report_data_moves
report_images "$images"
report_disks "$@"
report_misplaced_data "$missing_data" "$disk_table"
report_listeners "$ports"
report_packet_filter "$ports"
[ -z "$has_open_backend" ] || report_downloads "$ports"
report_starrocks_processes
report_boot
report_machine
print_facts
