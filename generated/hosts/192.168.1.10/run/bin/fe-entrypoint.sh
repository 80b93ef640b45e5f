#!/usr/bin/env bash
# Starts the FE of this machine. The metadata folder and state/ decide whether it founds, joins, or just starts again.
#
# An FE that starts with empty metadata and without a helper founds a new cluster, and a second cluster looks healthy
# while it takes machines from the first. So this script founds only with FE_INDEX 0, empty metadata, and no sign in
# either copy of state/ that this machine was ever part of a cluster. It passes helpers only to an FE with empty
# metadata, because an initialised FE crashes with them.
set -euo pipefail

ROOT=${STARROCKS_ROOT:-/opt/starrocks}
RUN=$ROOT/run
ENV_FILE=$RUN/starrocks-fe.env
META=$ROOT/fe/meta
STATE=$RUN/state/fe
COPY=$RUN/state-copy
STAMP=starrocks-ha.stamp
FIRST_IMAGE=$STATE/first-image
RECOVERY=$META/image/starrocks-ha.recovery
# Seconds to wait for an FE before the container restarts, between two attempts, and between two log lines.
WAIT_SECONDS=${FE_WAIT_SECONDS:-300}
POLL_SECONDS=${FE_POLL_SECONDS:-0.5}
REPORT_SECONDS=${FE_REPORT_SECONDS:-5}
REFUSE_SECONDS=${FE_REFUSE_SECONDS:-60}
STAMP_SECONDS=600

say() { printf '%s fe-entrypoint: %s\n' "$(date -u +%Y-%m-%dT%H:%M:%SZ)" "$*"; }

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

address='^([0-9]{1,3})(\.[0-9]{1,3}){3}$'

check_env() {
  local name
  for name in HTTP_PORT RPC_PORT FE_QUERY_PORT EDIT_LOG_PORT MASTER_FE_EDIT_LOG_PORT MASTER_FE_QUERY_PORT; do
    [[ ${!name:-} =~ ^[0-9]{1,5}$ ]] || die "$ENV_FILE: $name must be a port, and is '${!name:-}'"
  done
  for name in HOST_IP MASTER_FE_HOST; do
    [[ ${!name:-} =~ $address ]] || die "$ENV_FILE: $name must be an IPv4 address, and is '${!name:-}'"
  done
  [[ ${FE_INDEX:-} =~ ^[01]$ ]] || die "$ENV_FILE: FE_INDEX must be 0 or 1, and is '${FE_INDEX:-}'"
  [[ ${FE_ROLE:-follower} =~ ^(follower|observer)$ ]] || die "$ENV_FILE: FE_ROLE must be follower or observer"
}

# StarRocks' minimal images lack curl and do not run as root. A new FE would then wait for ever, or fail without this reason.
check_image() {
  local tool
  for tool in curl mysql; do
    command -v "$tool" >/dev/null || die "this image has no $tool: use one of StarRocks that is not minimal"
  done
  [[ -w $META || ! -e $META ]] || die "user $UID cannot write $META: is the disk read-only, or does the image not run as root?"
}

# Copies the compiled conf files over those of the image, and keeps its other files (hadoop_env.sh,
# udf_security.policy), which StarRocks needs.
lay_conf() {
  cp -R "$RUN/conf/fe/." "$ROOT/fe/conf/"
  # During a downgrade, an FE exits at the first journal entry that it does not know, unless this setting is on.
  if grep -qx 'reads_newer true' "$STATE/switches" 2>/dev/null; then
    printf '\nmetadata_ignore_unknown_operation_type = true\n' >>"$ROOT/fe/conf/fe.conf"
  fi
  # While the FEs run different releases, a leader must not let a newer FE write an image: older FEs may not load it.
  if [[ -e $STATE/image-guard ]]; then
    printf '\ncheckpoint_only_on_leader = true\n' >>"$ROOT/fe/conf/fe.conf"
  fi
}

# Keeps a copy of the files with which the node starts. A node does not show all its settings, so only these copies tell
# whether it runs with a hand edit. Half a copy would look like an edit.
note_started_files() { # note_started_files CONF_FILE
  mkdir -p "$STATE" && rm -f "$STATE"/started.{conf,env,new} &&
    cp "$1" "$STATE/started.new" && mv "$STATE"/started.{new,conf} &&
    cp "$ENV_FILE" "$STATE/started.new" && mv "$STATE"/started.{new,env}
}

# BDB looks up the name of its own address, which takes minutes if no name server answers. The script writes to the
# container's own copy of /etc/hosts, and outside a container (STARROCKS_ROOT is set) not to the machine's.
name_self() {
  local hosts=${STARROCKS_ROOT:-}/etc/hosts
  [[ -e $hosts ]] || return 0
  ! grep -qE "^[[:blank:]]*${HOST_IP//./[.]}[[:blank:]]" "$hosts" || return 0
  printf '\n%s %s\n' "$HOST_IP" "starrocks-${HOST_IP//./-}" >>"$hosts" ||
    say "$hosts cannot be written: without a name server that knows $HOST_IP the start takes minutes"
}

# --- state/: there are two copies, and an entry in either one counts

remembers() { [[ -e $STATE/$1 || -e $COPY/$1 ]]; }

# remember NAME TEXT
remember() {
  local folder
  for folder in "$STATE" "$COPY"; do
    mkdir -p "$folder"
    printf '%s' "$2" >"$folder/.$1.new"
    mv "$folder/.$1.new" "$folder/$1"
  done
}

forget() { rm -f "$STATE/$1" "$COPY/$1"; }

# Prints the addresses of the FEs that this machine has met, without its own.
peers() {
  cat "$STATE/peers" "$COPY/peers" 2>/dev/null | grep -E "$address" | grep -vxF "$HOST_IP" | sort -u || true
}

# --- metadata

metadata() {
  local role=no bdb=no
  [[ -s $META/image/ROLE && -s $META/image/VERSION ]] && role=yes
  # StarRocks treats a bdb folder without *.jdb files as empty and exits, even if it holds je.* files.
  [[ -n $(find "$META/bdb" -maxdepth 1 -name '*.jdb' -size +0 -print -quit 2>/dev/null) ]] && bdb=yes
  if [[ $role == yes && $bdb == yes ]]; then
    echo whole
  elif [[ -z $(find -H "$META" -mindepth 1 -type f ! -name image.0 ! -name checksum.0 -print -quit 2>/dev/null) ]]; then
    echo empty
  else
    echo partial
  fi
}

# A deploy leaves a first image in state/, in which root has a password. The FE loads it before it opens a port. Each line
# of that file has a path below image/, and the bytes in base64.
lay_first_image() {
  [[ -e $FIRST_IMAGE ]] || return 0
  local path bytes
  mkdir -p "$META/image/v2"
  while read -r path bytes; do
    base64 -d <<<"$bytes" >"$META/image/$path"
    sync "$META/image/$path"
  done <"$FIRST_IMAGE"
  sync "$META/image/v2" "$META/image"
  # Without this setting, an FE refuses an image that has no journal. The next start has fe.conf without it.
  printf '\nstart_with_incomplete_meta = true\n' >>"$ROOT/fe/conf/fe.conf"
}

cluster_id() { sed -n 's/^clusterId=\([0-9-]*\).*/\1/p' "$META/image/VERSION" 2>/dev/null | head -n 1; }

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

# --- `repair recover` writes its phase into the metadata

recovery_phase() { cat "$RECOVERY" 2>/dev/null || true; }

# The metadata may be older than the data of the BEs. A BE would then ignore writes with a version that it has already,
# and drop the tablets that the FE does not know. So both wait until the run has compared them.
lay_recovery_conf() {
  local conf=$ROOT/fe/conf/fe.conf
  [[ $(recovery_phase) =~ ^(reset|hold)$ ]] || return 0
  say 'a recovery is under way: this FE takes no writes'
  printf '\ndisable_load_job = true\ntablet_report_drop_tablet_delay_sec = 31536000\n' >>"$conf"
  [[ $(recovery_phase) == reset ]] || return 0
  say 'making this FE the only member of the cluster'
  sed -i 's/^role=OBSERVER/role=FOLLOWER/' "$META/image/ROLE"
  printf 'bdbje_reset_election_group = true\n' >>"$conf"
}

# The reset is complete only when the FE is ready. Another one, after others have joined, would make two leaders.
end_reset() {
  [[ $(recovery_phase) == reset ]] || return 0
  echo hold >"$RECOVERY.new" && sync "$RECOVERY.new" && mv "$RECOVERY.new" "$RECOVERY" && sync "$META/image"
}

# --- the cluster

# Docker can put a proxy into every container, and that proxy cannot reach the cluster's own addresses.
ready() { curl --noproxy '*' -f -s -m 3 "http://$1:$HTTP_PORT/api/bootstrap" 2>/dev/null | grep -q '"status":"OK"'; }

# get HOST PATH [SECONDS]: prints an FE's answer. The path may hold the cluster's token, so it is no argument of curl.
get() {
  printf 'url = "%s"\n' "http://$1:$HTTP_PORT$2" |
    curl --noproxy '*' -g -s --connect-timeout 2 -m "${3:-2}" -K - 2>/dev/null || true
}

# Reads addresses of FEs, and prints them with the leader first. SHOW_HA would hang while a follower's machine is off.
leader_first() {
  local fe others=''
  while read -r fe; do
    if [[ $(get "$fe" /metrics 10) == *'node_info{type="is_master"} 1'* ]]; then echo "$fe"; else others+=$fe$'\n'; fi
  done
  printf '%s' "$others"
}

# has_left HOST: succeeds if that FE leads this very cluster, and neither it nor its journal knows this machine. An FE
# from before a recovery must not reach that journal: it would count as a voter, and the leader would lose its majority.
has_left() {
  local members token
  [[ $(get "$1" /check) == *'invalid client host'* ]] || return 1
  members=$(get "$1" '/api/show_meta_info?action=SHOW_HA')
  [[ $members == *'"role":"LEADER"'* && $members != *[\",]"$HOST_IP"[\",]* ]] || return 1
  token=$(sed -n 's/^token=//p' "$META/image/VERSION")
  [[ -n $token && $(get "$1" "/api/bootstrap?cluster_id=$(cluster_id)&token=$token") == *'"status":"OK"'* ]]
}

# sql HOST STATEMENT: prints tab-separated rows below a header line, or fails and prints the error. MariaDB's client also
# warns on stderr when it succeeds. mysql takes a password from MYSQL_PWD.
sql() {
  local said
  { said=$(timeout 15 mysql --connect-timeout=3 -h "$1" -P "$FE_QUERY_PORT" -u root --batch -e "$2" 2>&1 >&3); } 3>&1 && return
  grep '^ERROR' <<<"$said" || printf '%s\n' "$said"
  return 1
}

# Selects columns by name, because their positions differ between releases.
columns() { # columns NAME... < rows
  awk -F '\t' -v names="$*" '
    NR == 1 { n = split(names, name, " "); for (i = 1; i <= NF; i++) at[$i] = i; next }
    { line = ""; for (i = 1; i <= n; i++) line = line (i > 1 ? " " : "") $(at[name[i]]); print line }'
}

# Reads rows of SHOW FRONTENDS and prints the helpers as host:port: the leader, then each follower that is alive.
helpers_of() {
  columns IP EditLogPort Role Alive | sort -s -r -k 3,3 |
    awk -v self="$HOST_IP" '$1 != self && $3 != "OBSERVER" && $4 == "true" { print $1 ":" $2 }'
}

registered() { columns IP EditLogPort | grep -qxF "$HOST_IP $EDIT_LOG_PORT"; }

add_self() { # add_self HOST
  local kind=FOLLOWER answer
  [[ ${FE_ROLE:-follower} == observer ]] && kind=OBSERVER
  answer=$(sql "$1" "ALTER SYSTEM ADD $kind \"$HOST_IP:$EDIT_LOG_PORT\"") || say "ADD $kind: $answer"
}

# Prints the id of the cluster that this machine was part of, or nothing if it knows of none.
own_cluster() { cat "$STATE/member" "$COPY/member" 2>/dev/null | grep -E -m 1 '^-?[0-9]+$' || true; }

# Sets `helpers` and returns 0 if this machine may join now; otherwise puts the reason into `doing` and returns 1.
try_join() { # try_join HOST
  local rows
  ready "$1" || { doing="$1:$HTTP_PORT is not ready"; return 1; }
  if ! rows=$(sql "$1" 'SHOW FRONTENDS'); then
    if grep -qi 'access denied' <<<"$rows"; then
      say "root of $1 has a password that is not known here: the deploy, or you, must register $HOST_IP:$EDIT_LOG_PORT" >&2
      helpers="$1:$EDIT_LOG_PORT"
      return 0
    fi
    doing="$1 answers: $(head -n 1 <<<"$rows")"
    return 1
  fi
  # The address may belong to a machine of another cluster by now, and this FE must not join that cluster.
  local own theirs
  own=$(own_cluster)
  theirs=$(columns ClusterId <<<"$rows" | head -n 1)
  if [[ -n $own && $own != "$theirs" ]]; then
    doing="$1 belongs to cluster $theirs, and this machine was part of cluster $own"
    return 1
  fi
  if ! registered <<<"$rows"; then
    add_self "$1"
    if ! rows=$(sql "$1" 'SHOW FRONTENDS') || ! registered <<<"$rows"; then
      doing="$1 does not show $HOST_IP yet"
      return 1
    fi
  fi
  remember peers "$(columns IP <<<"$rows" | grep -E "$address" | grep -vxF "$HOST_IP" | sort -u)"
  helpers=$(helpers_of <<<"$rows" | tr '\n' ',')
  helpers=${helpers%,}
  [[ -n $helpers ]] || { doing="$1 shows no follower that is alive"; return 1; }
}

# Sets `helpers`, or exits after WAIT_SECONDS; the container's restart policy then tries again.
#
# A new FE copies the image of its first helper, so that should be the leader. A follower may still have the image before
# the newest. The leader would then delete the journal between the two, and the new FE could not start a second time.
await_cluster() {
  local fe start=$SECONDS reported=-1 known
  doing='no other FE is known'
  while ((SECONDS - start < WAIT_SECONDS)); do
    known=$({ echo "$MASTER_FE_HOST"; peers; } | grep -vxF "$HOST_IP" | sort -u | leader_first || true)
    for fe in $known; do
      try_join "$fe" && return 0
    done
    if ((SECONDS / REPORT_SECONDS != reported)); then
      reported=$((SECONDS / REPORT_SECONDS))
      say "waiting for an FE of the cluster, $((SECONDS - start)) s of $WAIT_SECONDS s: $doing"
    fi
    nap "$POLL_SECONDS"
  done
  die "no FE of the cluster answered within $WAIT_SECONDS s: $doing. Is $MASTER_FE_HOST up, and can this machine reach its ports $HTTP_PORT, $FE_QUERY_PORT and $EDIT_LOG_PORT?"
}

# Runs beside the FE and records the membership only when the FE is ready: after a failed founding, the next start must
# be free to found again.
watch_until_ready() {
  local id rows
  until ready "$HOST_IP" && [[ $(metadata) == whole ]]; do sleep "$POLL_SECONDS"; done
  end_reset
  stamp "$META/image"
  id=$(cluster_id)
  remember member "$id"$'\n'
  forget joining
  forget founding
  rm -f "$FIRST_IMAGE"
  if rows=$(sql "$HOST_IP" 'SHOW FRONTENDS'); then
    remember peers "$(columns IP <<<"$rows" | grep -E "$address" | grep -vxF "$HOST_IP" | sort -u || true)"
  elif [[ $HOST_IP != "$MASTER_FE_HOST" && -n ${helpers:-} && -z $(peers) ]]; then
    remember peers "$MASTER_FE_HOST"
  fi
  exec >/dev/null 2>&1
  keep_stamping "$META/image"
}

# Reads the FE's log, and keeps the names of the settings that were changed while it runs (ConfigBase.setMutableConfig). An
# FE does not tell its defaults, so only this list shows that somebody has set a value. The values may be secrets.
note_changed_settings() {
  local name seen=' '
  mkdir -p "$STATE"
  grep --line-buffered -aoE 'set config [A-Za-z0-9_]+ to ' | while read -r _ _ name _; do
    [[ $seen != *" $name "* ]] || continue
    seen+="$name "
    echo -n "$name "
  done >"$STATE/changed-settings"
}

# Reads the FE's log, and notes if the FE leads or writes an image during a release change. Older FEs may be unable to
# load the metadata from then on, also when one of them leads again (StateChangeExecutor, GlobalStateCheckpointWorker).
note_written_metadata() {
  grep --line-buffered -aoE 'transfer FE type [A-Za-z ]*to LEADER|checkpoint finished save image' | while read -r _; do
    [[ ! -e $STATE/image-guard ]] || : >"$STATE/has-written"
  done
}

# fe.conf sends all logs to files, because statements would push the FE's own lines out of the container's log. This
# function copies only fe.log there, up to its last line, which says why an FE ended.
start() { # start [--helper LIST]
  local log=$ROOT/fe/log/fe.log old fe mirror code=0
  old=$(wc -c 2>/dev/null <"$log") || old=0
  # Up to 3.3.3, --logconsole adds this line to fe.conf, and the log files stay empty. Without it, the JVM prints to fe.out.
  local console=(--logconsole) out=$ROOT/fe/log/fe.out old_out out_mirror=()
  if grep -qs 'sys_log_to_console = true' "$ROOT/fe/bin/start_fe.sh"; then console=(); fi
  old_out=$(wc -c 2>/dev/null <"$out") || old_out=0
  # A restarted container keeps this file and repeats its process ids, which older start scripts take for a running FE.
  rm -f "$ROOT/fe/bin/fe.pid" 2>/dev/null || true
  watch_until_ready </dev/null &
  "$ROOT/fe/bin/start_fe.sh" "${console[@]}" --host_type IP "$@" </dev/null &
  fe=$!
  trap 'kill -TERM "$fe" 2>/dev/null || true' TERM INT
  tail --pid="$fe" -s 0.2 -c "+$((old + 1))" -F "$log" 2>/dev/null &
  mirror=$!
  if ((${#console[@]} == 0)); then
    tail --pid="$fe" -s 0.2 -c "+$((old_out + 1))" -F "$out" 2>/dev/null &
    out_mirror=("$!")
  fi
  tail --pid="$fe" -s 0.2 -c "+$((old + 1))" -F "$log" 2>/dev/null | note_changed_settings &
  tail --pid="$fe" -s 0.2 -c "+$((old + 1))" -F "$log" 2>/dev/null | note_written_metadata &
  # A signal interrupts `wait` while the FE is still shutting down, so wait again.
  while kill -0 "$fe" 2>/dev/null; do wait "$fe" || true; done
  wait "$fe" 2>/dev/null || code=$?
  wait "$mirror" "${out_mirror[@]}" || true
  exit "$code"
}

# Starts nothing, because this metadata would make the FE crash again and again, or found a second cluster. The log
# repeats the reason until the metadata changes. From the file `refused`, the deploy knows that this FE is neither
# founding nor joining.
refuse() {
  remember refused ''
  while true; do
    say "NOT STARTED: $1"
    nap 30
    [[ $(metadata) == "$2" ]] || die "the metadata changed: starting over"
  done
}

# await_disk REASON: a container does not see a disk that is mounted after its start. So it ends, and Docker starts it again.
await_disk() {
  say "NOT STARTED: $1"
  nap "$REFUSE_SECONDS"
  die 'looking at the metadata again'
}

# Prints the path of the metadata inside its file system: /fe on a disk at /data, but /data/fe while that disk is not mounted.
meta_place() {
  local place target
  while read -r _ _ _ place target _; do
    [[ $target != "$META" ]] || echo "${place%/}/"
  done <"${FE_MOUNTINFO:-/proc/self/mountinfo}"
}

# The note is in the container, because a new container may get another folder on purpose.
note_meta_place() { meta_place >"$META.place" || true; }

is_below_its_disk() { [[ -s $META.place && $(meta_place) == ?*"$(<"$META.place")" ]]; }

# An FE stops below 5 GiB of free space. The leader refuses loads only when less than 5 % are free, which is too late if
# tablets fill a disk under 160 GiB. On such a disk, the limit becomes 8 GiB. It holds for the disks of all BEs, which only
# a deploy sees, so a deploy saves another limit where this one does not fit.
reserve_room_for_metadata() {
  local conf=$ROOT/fe/conf/fe.conf kib percent=25 bytes=$((8 << 30))
  if grep -Eq '^storage_(usage_hard_limit|flood_stage)_' "$conf"; then return 0; fi
  if [[ -r $STATE/load-limit && $(<"$STATE/load-limit") =~ ^format\ 1\ ([0-9]+)\ ([0-9]+)$ ]]; then
    percent=${BASH_REMATCH[1]} bytes=${BASH_REMATCH[2]}
  else
    kib=$(df -Pk "$META" 2>/dev/null | { read -r _ && read -r _ size _ && echo "$size"; }) || return 0
    [[ $kib =~ ^[0-9]+$ ]] && ((kib < 160 * 1024 * 1024)) || return 0
  fi
  printf '\nstorage_usage_hard_limit_percent = %s\nstorage_usage_hard_limit_reserve_bytes = %s\n' "$percent" "$bytes" >>"$conf"
}

main() {
  read_env
  check_env
  # A core file is as large as the node's memory, and holds rows and keys. `ulimits.core` in cluster.yaml allows one.
  [[ -n ${KEEPS_CORE_LIMIT:-} ]] || ulimit -c 0
  forget refused
  lay_conf
  reserve_room_for_metadata
  note_started_files "$RUN/conf/fe/fe.conf" || say "$STATE cannot be written: a deploy cannot tell which files this node has loaded"
  name_self
  local meta peer
  meta=$(metadata)
  case $meta in
    whole)
      if remembers joining; then
        refuse "a join was cut off, and $META cannot be trusted. Deploy again (it moves the folder aside and joins), or move it aside by hand and restart this container." whole
      fi
      if remembers member && is_older_copy "$META/image"; then
        await_disk "$META holds an older copy of the metadata than this FE last ran with. Is its disk mounted?"
      fi
      for peer in $(peers); do
        if has_left "$peer"; then
          refuse "$peer leads the cluster without this FE, which was dropped or lost in a recovery. Deploy again (it moves the folder aside and joins), or remove this container." whole
        fi
      done
      note_meta_place
      lay_recovery_conf
      say "starting with the metadata of cluster $(cluster_id)"
      start
      ;;
    partial)
      refuse "$META is incomplete (an FE that was killed while it founded or joined). Deploy again (it moves the folder aside), or move it aside by hand and restart this container." partial
      ;;
  esac
  check_image
  # A bootstrap that failed early may have left its first image.
  rm -f "$META"/image/{image.0,v2/image.0,v2/checksum.0}
  if [[ $FE_INDEX == 0 ]] && ! remembers member && ! remembers joining && [[ -z $(peers) ]]; then
    say "founding the cluster ${CLUSTER:-}: the metadata is empty, and this machine has never met another FE"
    remember founding ''
    lay_first_image
    note_meta_place
    start
  fi
  if [[ $FE_INDEX == 0 && -z $(peers) ]]; then
    remember refused ''
    await_disk "$META is empty, and this machine was part of cluster $(cat "$STATE/member" "$COPY/member" 2>/dev/null | head -n 1). Is its disk mounted? It founds no second cluster: deploy again, so that it learns of the other FEs and joins them."
  fi
  if is_below_its_disk; then
    await_disk "$META is empty, and is no longer on its own disk. Is its disk mounted? If the disk is gone for good, remove this container, and deploy."
  fi
  note_meta_place
  await_cluster
  say "joining with the helpers $helpers"
  remember joining ''
  start --helper "$helpers"
}

main "$@"
