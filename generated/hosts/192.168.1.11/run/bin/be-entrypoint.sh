#!/usr/bin/env bash
# Starts this BE: at once if its storage has a cluster id, or after it has registered itself if all storage is empty. A
# compute node has no data to protect, and starts at once: the deploy registers it.
#
# An initialised BE never registers itself: an outage of the FEs must not keep it down, and a BE that somebody dropped
# on purpose must not add itself back. If the storage is empty but this machine remembers a cluster, a disk is probably
# not mounted, and a BE that started there would hide the loss.
set -euo pipefail

ROOT=${STARROCKS_ROOT:-/opt/starrocks}
RUN=$ROOT/run
ENV_FILE=$RUN/starrocks-be.env
COPY=$RUN/state-copy
STAMP=starrocks-ha.stamp
OWNER=starrocks-ha.owner
# Seconds to wait for an FE before the container restarts, between two attempts, and between two log lines.
WAIT_SECONDS=${BE_WAIT_SECONDS:-300}
POLL_SECONDS=${BE_POLL_SECONDS:-0.5}
REPORT_SECONDS=${BE_REPORT_SECONDS:-5}
REFUSE_SECONDS=${BE_REFUSE_SECONDS:-60}
STAMP_SECONDS=600

say() { printf '%s be-entrypoint: %s\n' "$(date -u +%Y-%m-%dT%H:%M:%SZ)" "$*"; }

die() {
  say "$*"
  exit 1
}

# As process 1 of a container, this shell ignores TERM without a trap, and runs a trap only after a foreground command
# has ended. So `nap` sleeps in the background.
trap 'exit 0' TERM INT
nap() {
  sleep "$1" &
  wait $! || true
}

assignment='^([A-Z][A-Z0-9_]*)=([A-Za-z0-9_.,:;/%@+-]*)$'
address='^([0-9]{1,3})(\.[0-9]{1,3}){3}$'

# Reads KEY=value lines and does not source the file, so that a value never runs as a command.
read_env() {
  [[ -r $ENV_FILE ]] || die "$ENV_FILE cannot be read: is the folder of this host complete?"
  local line
  while IFS= read -r line || [[ -n $line ]]; do
    line=${line%$'\r'}
    [[ -z $line || $line == \#* ]] && continue
    [[ $line =~ $assignment ]] || die "$ENV_FILE: this line is not KEY=value: ${line//[^[:print:]]/?}"
    export "${BASH_REMATCH[1]}=${BASH_REMATCH[2]}"
  done <"$ENV_FILE"
}

check_env() {
  local name
  for name in BE_PORT BE_HTTP_PORT HEARTBEAT_PORT BRPC_PORT STARLET_PORT FE_QUERY_PORT; do
    [[ ${!name:-} =~ ^[0-9]{1,5}$ ]] || die "$ENV_FILE: $name must be a port, and is '${!name:-}'"
  done
  for name in HOST_IP FE_HOST; do
    [[ ${!name:-} =~ $address ]] || die "$ENV_FILE: $name must be an IPv4 address, and is '${!name:-}'"
  done
  [[ ${BE_INDEX:-} =~ ^([0-9]{1,2}|cn)$ ]] || die "$ENV_FILE: BE_INDEX must be a number or cn, and is '${BE_INDEX:-}'"
  [[ -n ${BE_STORAGE_PATHS:-} ]] || die "$ENV_FILE: BE_STORAGE_PATHS is missing"
  # The env file holds container paths; outside a container (STARROCKS_ROOT is set) they are below that folder.
  export BE_STORAGE_PATHS=${BE_STORAGE_PATHS//\/opt\/starrocks/$ROOT}
  export BE_STORAGE_ROOT_PATH=${BE_STORAGE_ROOT_PATH//\/opt\/starrocks/$ROOT}
  STATE=$RUN/state/be
  [[ $BE_INDEX == 0 ]] || STATE=$RUN/state/be-$BE_INDEX
}

# StarRocks' minimal images lack curl and do not run as root. A new BE would then never be healthy, or fail without this reason.
check_image() {
  local tool first=${BE_STORAGE_PATHS%%:*}
  for tool in curl mysql; do
    command -v "$tool" >/dev/null || die "this image has no $tool: use one of StarRocks that is not minimal"
  done
  [[ -w $first || ! -e $first ]] || die "user $UID cannot write $first: is the disk read-only, or does the image not run as root?"
}

# Copies the compiled conf files over those of the image, and keeps its other files, which StarRocks needs.
lay_conf() { cp -R "$RUN/conf/be/." "$ROOT/be/conf/"; }

# Keeps a copy of the files with which the node starts. A node does not show all its settings, so only these copies tell
# whether it runs with a hand edit. Half a copy would look like an edit.
note_started_files() { # note_started_files CONF_FILE
  mkdir -p "$STATE" && rm -f "$STATE"/started.{conf,env,new} &&
    cp "$1" "$STATE/started.new" && mv "$STATE"/started.{new,conf} &&
    cp "$ENV_FILE" "$STATE/started.new" && mv "$STATE"/started.{new,env}
}

# The login of the HTTP port waits while a deploy has noted readers that have none, unless cluster.yaml has the line itself.
choose_login() { # choose_login be|cn
  local conf=$ROOT/be/conf/$1.conf notes=$STATE
  [[ $1 == be ]] || notes=$RUN/state/cn
  [[ ! -e $notes/readers ]] || sed -i '/^# From cluster.yaml:$/,$ ! s/^enable_http_auth = true$/enable_http_auth = false/' "$conf"
  if grep -qixE 'enable_http_auth = (true|1)' "$conf"; then touch "$STATE/has-login"; else rm -f "$STATE/has-login"; fi
}

remember() { # remember NAME TEXT
  local folder
  for folder in "$STATE" "$COPY"; do
    mkdir -p "$folder"
    printf '%s' "$2" >"$folder/.$1.new"
    mv "$folder/.$1.new" "$folder/$1"
  done
}

member() { cat "$STATE/member" 2>/dev/null || cat "$COPY/member" 2>/dev/null; }

# neighbours owner|peer: a container sees no records of other nodes, so a deploy copies from them the ids of the machine's
# other BEs, and the FEs that the machine knows. A container from 0.11.0 or earlier still sees the records themselves.
neighbours() { sed -n "s/^$1 //p" "$STATE/neighbours" 2>/dev/null || true; }

paths() { tr ':' '\n' <<<"$BE_STORAGE_PATHS"; }

# StarRocks writes `<cluster id>-<release>` into this file (cluster_id_mgr.cpp); it is empty until the first heartbeat.
id_of() { sed -n '1s/^\([0-9]\{1,\}\).*/\1/p' "$1/cluster_id" 2>/dev/null; }

# Prints the storage folders that have a cluster id.
initialised() {
  local path
  while read -r path; do
    if [[ -s $path/cluster_id ]]; then echo "$path"; fi
  done < <(paths)
}

# A folder below a mount point, or one from a snapshot, can hold an older copy of the node's data, which looks whole. So a
# node keeps writing a higher number into the data and into state/, and data with a lower number than state/ is such a copy.
stamp_of() { grep -m 1 -xE '[1-9][0-9]{0,17}' "$1/$STAMP" 2>/dev/null || echo 0; }

is_older_copy() { (($(stamp_of "$1") < $(stamp_of "$STATE"))); }

# raise_stamp FOLDER...: state/ comes last, so that no loss of power leaves it ahead of the data.
raise_stamp() {
  local folder next now
  next=$(($(stamp_of "$STATE") + 1)) now=$(date +%s)
  ((next > now)) || next=$now
  for folder in "$@" "$STATE"; do
    mkdir -p "$folder" && echo "$next" >"$folder/$STAMP.new" && sync "$folder/$STAMP.new" &&
      mv "$folder/$STAMP.new" "$folder/$STAMP" && sync "$folder" && continue
    say "$folder/$STAMP cannot be written: the next start cannot tell this data from an older copy"
    return 1
  done
}

stamp() { raise_stamp "$@" || rm -f "$STATE/$STAMP" || true; }

# keep_stamping FOLDER...: raises the stamp until this script ends, because most snapshots are taken of a running node.
# A folder that was emptied or replaced meanwhile must not become the current one.
keep_stamping() {
  local folder
  while timeout "$STAMP_SECONDS" tail --pid=$$ -f /dev/null; (($? == 124)); do
    for folder; do
      if [[ ! -e $folder/$STAMP ]] || is_older_copy "$folder"; then continue 2; fi
    done
    raise_stamp "$@" || true
  done
}

# Nothing that StarRocks writes into a storage folder names its BE, and disks can change places at a boot. So each BE has a
# random id, in its folders and in state/. The id in state/ counts for as long as the BE is a member.
owner_of() { head -n 1 "$1/$OWNER" 2>/dev/null || true; }

recorded_owner() { [[ ! -e $1/member ]] || owner_of "$1"; } # recorded_owner STATE

# is_of_other_member ID
is_of_other_member() {
  local state
  for state in "$RUN"/state/be*; do [[ $state == "$STATE" || $(recorded_owner "$state") != "$1" ]] || return 0; done
  [[ $'\n'$(neighbours owner)$'\n' == *$'\n'"$1"$'\n'* ]]
}

# is_left_behind FOLDER: succeeds for the emptied folder of a BE that has left, which any BE may take. It holds no
# `data/<shard>/<tablet>`, no member has its id, and it is not in the place of a folder that carried data of this BE.
is_left_behind() {
  [[ -z $(find "$1/data" -mindepth 2 -maxdepth 2 -print -quit 2>&1) ]] || return 1
  [[ $(recorded_owner "$STATE") != "$(owner_of "$1")" ]] || return 1
  ! is_of_other_member "$(owner_of "$1")" || return 1
  ! grep -qsxF "$1" "$STATE/member" "$COPY/member"
}

current_owner() { is_left_behind "$1" || owner_of "$1"; } # current_owner FOLDER

# Prints the id of this BE: the recorded one, or else the first one in its folders; nothing if it has none yet.
own_id() {
  local path
  { recorded_owner "$STATE" && while read -r path; do current_owner "$path"; done < <(paths); } | sed -n '/./ { p; q; }' || true
}

# Prints the first storage folder that belongs to another BE.
misplaced_folder() {
  local path id own
  own=$(own_id)
  [[ -n $own ]] || return 0
  while read -r path; do
    id=$(current_owner "$path")
    [[ -n $id ]] || continue
    if [[ $id != "$own" ]] || is_of_other_member "$id"; then echo "$path" && return; fi
  done < <(paths)
}

# claim FOLDER...: state/ comes last, so that it never has an id that the folders lack.
claim() {
  local folder id
  id=$(own_id)
  [[ -n $id ]] || read -r id </proc/sys/kernel/random/uuid || return 1
  for folder in "$@" "$STATE"; do
    [[ $(owner_of "$folder") != "$id" ]] || continue
    { mkdir -p "$folder" && echo "$id" >"$folder/$OWNER.new" && sync "$folder/$OWNER.new" &&
      mv "$folder/$OWNER.new" "$folder/$OWNER" && sync "$folder"; } || return 1
  done
}

# sql HOST STATEMENT: prints tab-separated rows below a header line, or fails and prints the error. MariaDB's client also
# warns on stderr when it succeeds. mysql takes a password from MYSQL_PWD.
sql() {
  local said
  { said=$(timeout 15 mysql --connect-timeout=3 -h "$1" -P "$FE_QUERY_PORT" -u root --batch -e "$2" 2>&1 >&3); } 3>&1 && return
  grep '^ERROR' <<<"$said" || printf '%s\n' "$said"
  return 1
}

columns() { # columns NAME... < rows with a header line; selects by name, because positions differ between releases
  awk -F '\t' -v names="$*" '
    NR == 1 { n = split(names, name, " "); for (i = 1; i <= NF; i++) at[$i] = i; next }
    { line = ""; for (i = 1; i <= n; i++) line = line (i > 1 ? " " : "") $(at[name[i]]); print line }'
}

registered() { columns IP HeartbeatPort | grep -qxF "$HOST_IP $HEARTBEAT_PORT"; }

# Prints all FEs that this machine knows: from the env file, from a deploy or the FE on this machine, and from earlier
# registrations. Any of them will do, and FE_HOST may be down.
frontends() {
  { echo "$FE_HOST"; neighbours peer; cat "$RUN/state/fe/peers" "$STATE/peers" "$COPY/peers" 2>/dev/null || true; } |
    grep -E "$address" | sort -u
}

remember_frontends() { # remember_frontends HOST
  local rows met
  rows=$(sql "$1" 'SHOW FRONTENDS') || return 0
  met=$(columns IP <<<"$rows" | grep -E "$address" | sort -u) || return 0
  remember peers "$met"$'\n'
}

try_register() { # try_register HOST
  local rows answer
  if ! rows=$(sql "$1" 'SHOW BACKENDS'); then
    if grep -qi 'access denied' <<<"$rows"; then
      say "root of $1 has a password that is not known here: the deploy, or you, must register $HOST_IP:$HEARTBEAT_PORT"
      return 0
    fi
    doing="$1:$FE_QUERY_PORT answers: $(head -n 1 <<<"$rows")"
    return 1
  fi
  if [[ -n $rows ]] && registered <<<"$rows"; then return 0; fi
  answer=$(sql "$1" "ALTER SYSTEM ADD BACKEND \"$HOST_IP:$HEARTBEAT_PORT\"") || say "ADD BACKEND: $answer"
  doing="$1 does not show $HOST_IP:$HEARTBEAT_PORT yet"
  rows=$(sql "$1" 'SHOW BACKENDS') && registered <<<"$rows"
}

await_registration() {
  local fe start=$SECONDS reported=-1
  doing='no FE was asked yet'
  while ((SECONDS - start < WAIT_SECONDS)); do
    for fe in $(frontends); do
      if try_register "$fe"; then
        remember_frontends "$fe"
        return 0
      fi
    done
    if ((SECONDS / REPORT_SECONDS != reported)); then
      reported=$((SECONDS / REPORT_SECONDS))
      say "waiting for the FE cluster, $((SECONDS - start)) s of $WAIT_SECONDS s: $doing"
    fi
    nap "$POLL_SECONDS"
  done
  die "no FE registered this BE within $WAIT_SECONDS s: $doing. Can this machine reach $FE_HOST:$FE_QUERY_PORT?"
}

# Runs beside the BE and records the membership once the leader's first heartbeat has put the cluster id everywhere.
watch_until_initialised() {
  local first all
  until [[ $(initialised | wc -l) -eq $(paths | wc -l) ]]; do sleep "$POLL_SECONDS"; done
  mapfile -t all < <(paths)
  claim "${all[@]}" || rm -f "$STATE/$OWNER" || true
  stamp "${all[@]}"
  first=$(paths | head -n 1)
  remember member "$(id_of "$first")"$'\n'"$(initialised)"$'\n'
  exec >/dev/null 2>&1
  keep_stamping "${all[@]}"
}

# Keeps the jars of Java functions on the machine. StarRocks downloads each only once, into its own folder in the
# container, and nobody promises that the URL is still there for the next container.
keep_functions() {
  local own=$ROOT/be/lib/udf kept=$STATE/udf
  [[ ! -L $own ]] || return 0
  # A BE trusts every jar that it finds, so none may be half a copy.
  if [[ -d $own && ! -e $kept ]]; then
    rm -rf "$kept.new"
    { mkdir -p "$STATE" && cp -R "$own" "$kept.new" && mv -T "$kept.new" "$kept"; } || return 1
  fi
  mkdir -p "$kept" "$ROOT/be/lib" && rm -rf "$own" && ln -s "$kept" "$own"
}

# StarRocks' script lets a node log either to the console or to files. A new container loses the first, and a full disk the
# second, just when the cause of a failed start matters. With this other option of glog, the node writes both.
log_to_files_too() {
  sed -i 's/export GLOG_logtostderr=1/export GLOG_alsologtostderr=1/' "$ROOT/be/bin/start_backend.sh"
}

# Reads the console of a node to its end, and adds to FILE the last lines that no other file has, such as the stack of a crash.
keep_console() { # keep_console FILE
  local last
  last=$(LC_ALL=C grep -avE '^[IWE][0-9]{4,8} ' | tail -n 2000) || true
  [[ -z $(find "$1" -maxdepth 0 -size +10M 2>/dev/null) ]] || mv "$1" "$1.1"
  [[ -z $last ]] || printf '%s\n' "$last" >>"$1"
}

run() { # run be|cn
  local console keeper node tries=50 code=0
  log_to_files_too || say "$1.INFO and $1.WARNING are not written: only the container has the log"
  # A restarted container keeps this file and repeats its process ids, which older start scripts take for a running node.
  rm -f "$ROOT/be/bin/$1.pid" 2>/dev/null || true
  exec {console}> >(keep_console "$ROOT/be/log/$1.out")
  keeper=$!
  "$ROOT/be/bin/start_$1.sh" --logconsole </dev/null > >(exec tee -p "/dev/fd/$console") 2>&1 {console}>&- &
  node=$!
  trap 'kill -TERM "$node" 2>/dev/null || true' TERM INT
  exec {console}>&-
  # A signal interrupts `wait` while the node is still shutting down, so wait again.
  while kill -0 "$node"; do wait "$node" || true; done 2>/dev/null
  wait "$node" 2>/dev/null || code=$?
  # The container ends with this script, so the last lines need a moment. A child of the node may keep the console open.
  while ((tries-- > 0)) && kill -0 "$keeper" 2>/dev/null; do sleep 0.1; done
  exit "$code"
}

start() {
  watch_until_initialised </dev/null &
  run be
}

# Starts nothing, because data is missing or belongs to another cluster. A container does not see a disk that is mounted
# after its start, as some are while a machine boots. So it ends after a while, and Docker starts it again.
refuse() { # refuse TEXT
  say "NOT STARTED: $1"
  nap "$REFUSE_SECONDS"
  die 'looking at the storage again'
}

main() {
  read_env
  check_env
  # A core file is as large as the node's memory, and holds rows and keys. `ulimits.core` in cluster.yaml allows one.
  [[ -n ${KEEPS_CORE_LIMIT:-} ]] || ulimit -c 0
  lay_conf
  local kind=be
  [[ $BE_INDEX != cn ]] || kind=cn
  note_started_files "$RUN/conf/be/$kind.conf" || say "$STATE cannot be written: a deploy cannot tell which files this node has loaded"
  choose_login "$kind" || say "$STATE cannot be written: a deploy cannot tell whether this node asks for a login"
  keep_functions || say "$STATE/udf cannot be written: the jars of Java functions stay in the container"
  if [[ $BE_INDEX == cn ]]; then
    say 'starting as a compute node'
    run cn
  fi
  local known was path
  path=$(misplaced_folder)
  [[ -z $path ]] || refuse "$path holds the data of another BE. Have disks changed places?"
  known=$(initialised)
  was=$(member || true)
  while read -r path; do
    [[ $path == /* ]] || continue
    if paths | grep -qxF "$path" && ! grep -qxF "$path" <<<"$known"; then
      refuse "$path carried data of cluster $(head -n 1 <<<"$was") and carries none now. Is its disk mounted?"
    fi
    if paths | grep -qxF "$path" && is_older_copy "$path"; then
      refuse "$path holds an older copy of the data than this BE last ran with. Is its disk mounted?"
    fi
  done <<<"$was"
  if [[ -z $known && -n $was ]]; then
    refuse "every storage folder is empty, and this BE was part of cluster $(head -n 1 <<<"$was"). Is its disk mounted?"
  fi
  if [[ -n $known ]]; then
    path=$(head -n 1 <<<"$was")
    if [[ -n $path && $path != "$(id_of "$(head -n 1 <<<"$known")")" ]]; then
      refuse "the storage belongs to another cluster ($(id_of "$(head -n 1 <<<"$known")")) than this BE was part of ($path)."
    fi
    say "starting with the storage of cluster $(id_of "$(head -n 1 <<<"$known")")"
  else
    check_image
    await_registration
    say 'starting with empty storage'
  fi
  start
}

main "$@"
