# Lists every StarRocks that runs on one machine, whoever started it, and changes nothing. POSIX sh; any program may be
# missing, and everything that can hang has a limit.
#
# Prints lines from `begin` to `end`, each a name and base64: `inspected` holds the containers as docker prints them,
# and `images` what their images set; then for each FE, BE and CN `node` with lines `key value`, its `conf` and its `environ`.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1
exec </dev/null

# put_answer NAME < text
put_answer() { printf '\n%s %s\n' "$1" "$(head -c 1000000 | base64 -w 0)"; }

# Prints what docker knows of each container that looks like a node. With all fields, it would measure each container.
inspect_containers() {
  command -v docker >/dev/null 2>&1 || return 0
  fields='{"ID":{{json .ID}},"Names":{{json .Names}},"Image":{{json .Image}},"Command":{{json .Command}},"Labels":{{json .Labels}},"Mounts":{{json .Mounts}}}'
  list=$(timeout 15 docker ps -a --no-trunc --format "$fields" 2>/dev/null) || return
  ids=$(printf '%s\n' "$list" |
    grep -E 'starrocks|(fe|be|cn|allin1)-ubuntu|start_(fe|be|cn|backend)\.sh|(fe|be|cn)_entrypoint\.sh' |
    sed -nE 's/.*"ID":"([0-9a-f]*)".*/\1/p')
  # shellcheck disable=SC2086 # ids are words
  [ -z "$ids" ] || timeout 15 docker inspect $ids 2>/dev/null
}

# variables_of_images INSPECTED: podman writes the ids of images without `sha256:`
variables_of_images() {
  [ -n "$1" ] || return 0
  ids=$(printf '%s\n' "$1" | awk -F '"' '$2 == "Image" && $4 ~ /^(sha256:.*|[0-9a-f]*)$/ { print $4 }')
  # shellcheck disable=SC2086 # ids are words
  timeout 8 docker image inspect --format '{{.Id}} {{json .Config.Env}}' $ids 2>/dev/null
}

# report_nodes_in_containers INSPECTED
report_nodes_in_containers() {
  printf '%s\n' "$1" | awk -F '"' '
    $2 == "Id" { id = $4 }
    $2 == "Pid" { pid = $3; gsub(/[^0-9]/, "", pid); if (pid > 0) print pid, id }
  ' | while read -r pid container; do report_nodes_below "$pid" "$container"; done
}

# This also finds the nodes of containers that nobody has listed. The brackets keep the search from finding itself.
report_nodes_among_processes() {
  grep -lE 'com\.starrocks\.StarRocksF[E]|/be/lib/starrocks_b[e]' /proc/[0-9]*/cmdline 2>/dev/null |
    while IFS=/ read -r _ _ pid _; do report_nodes_below "$pid" ''; done
}

# report_nodes_below PID CONTAINER: of the processes with one home, the last is StarRocks, after the shells that started it
report_nodes_below() {
  homes_below "$1" |
    awk '{ pid = $1; sub(/^[0-9]* /, ""); last[$0] = pid } END { for (home in last) print last[home], home }' |
    while read -r node_pid node_home; do report_node "$node_pid" "$node_home" "$2"; done
}

# variables_of PID
variables_of() { tr '\0' '\n' 2>/dev/null <"/proc/$1/environ"; }

# homes_below PID: prints `PID HOME` for it and all its descendants that know where StarRocks is installed
homes_below() {
  home=$(variables_of "$1" | sed -n 's/^STARROCKS_HOME=//p' | head -n 1)
  [ -z "$home" ] || printf '%s %s\n' "$1" "$home"
  # shellcheck disable=SC2013 # words are wanted
  for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do homes_below "$child"; done
}

# report_node PID HOME CONTAINER
report_node() {
  root=/proc/$1/root
  if [ -e "$root$2/conf/be.conf" ]; then package=be; elif [ -e "$root$2/conf/fe.conf" ]; then package=fe; else return 0; fi
  kind=$package
  if tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" | grep -qx -e --cn; then kind=cn; fi
  # Our containers copy the conf file when they start. Only the mounted one has the settings that a deploy changed live.
  conf=$root${2%/*}/run/conf/$package/$kind.conf
  [ -r "$conf" ] || conf=$root$2/conf/$kind.conf
  {
    printf 'kind %s\nhome %s\ncontainer %s\n' "$kind" "$2" "$3"
    describe_process "$1"
    [ "$kind" != fe ] || describe_metadata "$root" "$2" "$conf"
  } | put_answer node
  put_answer conf 2>/dev/null <"$conf"
  variables_of "$1" | put_answer environ
}

# describe_process PID: prints who has started it, its time zone and its limits
describe_process() {
  printf 'cgroups %s\n' "$(tr '\n' ' ' 2>/dev/null <"/proc/$1/cgroup")"
  printf 'unit %s\n' "$(sed -n 's|.*/\([^/]*\.service\).*|\1|p' "/proc/$1/cgroup" 2>/dev/null | tail -n 1)"
  readlink "/proc/$1/root/etc/localtime" 2>/dev/null | sed -n 's|.*/zoneinfo/\(posix/\)\{0,1\}|zone |p'
  awk '/^Uid:/ { uid = $2 } /^Gid:/ { print "user", uid ":" $2 }
    /^Cpus_allowed_list:/ { print "cpus", $2 } /^Mems_allowed_list:/ { print "mems", $2 }' "/proc/$1/status" 2>/dev/null
  # numactl binds the memory of one process, and Docker that of a container.
  printf 'bound %s\n' "$(sed -n '1s/^[^ ]* bind[^: ]*:\([0-9,-]*\).*/\1/p' "/proc/$1/numa_maps" 2>/dev/null)"
  # This shell may use all of the machine.
  sed -n 's/^Cpus_allowed_list:/all_cpus/p; s/^Mems_allowed_list:/all_mems/p' /proc/self/status 2>/dev/null
  awk '/^Max open files/ { print "nofile", $4 } /^Max processes/ { print "nproc", $3 }' "/proc/$1/limits" 2>/dev/null
}

# describe_metadata ROOT HOME CONF: prints the folder of an FE's metadata, and the free and total bytes of its disk
describe_metadata() {
  meta=$(sed -n 's/^[[:space:]]*meta_dir[[:space:]]*=[[:space:]]*\(.*[^[:space:]]\).*/\1/p' "$3" 2>/dev/null | tail -n 1)
  # shellcheck disable=SC2016 # as people write it
  case $meta in '' | '${STARROCKS_HOME}/meta') meta=$2/meta ;; esac
  space=$(timeout 5 stat -f -c '%a %S %b' "$1$meta" 2>/dev/null | awk '{ printf "%.0f %.0f\n", $1 * $2, $3 * $2 }')
  printf 'meta %s\nmeta_space %s\n' "$meta" "$space"
}

inspected=$(inspect_containers)
# Without Docker's answer, its nodes would look like plain processes. 124 is the code of `timeout`, and 143 that of busybox's.
case $? in 124 | 143) printf '\ndocker-timed-out\n' && exit ;; esac
images=$(variables_of_images "$inspected")
echo starrocks-ha | put_answer begin
id -u | put_answer user
awk '/^MemTotal:/ { print $2 }' /proc/meminfo 2>/dev/null | put_answer memory
printf '%s' "$inspected" | put_answer inspected
printf '%s' "$images" | put_answer images
report_nodes_in_containers "$inspected"
report_nodes_among_processes
echo ok | put_answer end
