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

put() { printf '\n%s %s\n' "$1" "$(head -c 1000000 | base64 -w 0)"; }

# podman writes `Id` where Docker writes `ID`, and ids of images without `sha256:`.
inspected='' images=''
if command -v docker >/dev/null 2>&1; then
  ids=$(timeout 8 docker ps -a --no-trunc --format '{{json .}}' 2>/dev/null |
    grep -E 'starrocks|(fe|be|cn|allin1)-ubuntu|start_(fe|be|cn|backend)\.sh|(fe|be|cn)_entrypoint\.sh' |
    sed -nE 's/.*"I[Dd]":"([0-9a-f]*)".*/\1/p')
  if [ -n "$ids" ]; then
    # shellcheck disable=SC2086 # ids are words
    inspected=$(timeout 8 docker inspect $ids 2>/dev/null)
    images=$(printf '%s\n' "$inspected" | awk -F '"' '$2 == "Image" && $4 ~ /^(sha256:.*|[0-9a-f]*)$/ { print $4 }')
    # shellcheck disable=SC2086
    images=$(timeout 8 docker image inspect --format '{{.Id}} {{json .Config.Env}}' $images 2>/dev/null)
  fi
fi

variables() { tr '\0' '\n' 2>/dev/null <"/proc/$1/environ"; }

# below PID: prints `PID HOME` for it and all its descendants that know where StarRocks is installed
below() {
  home=$(variables "$1" | sed -n 's/^STARROCKS_HOME=//p' | head -n 1)
  [ -z "$home" ] || printf '%s %s\n' "$1" "$home"
  # shellcheck disable=SC2013 # words are wanted
  for child in $(cat /proc/"$1"/task/*/children 2>/dev/null); do below "$child"; done
}

# One line for each home. The last process is StarRocks itself, after the shells that started it.
once() { awk '{ pid = $1; sub(/^[0-9]* /, ""); last[$0] = pid } END { for (home in last) print last[home], home }'; }

# space PATH: prints its free and total bytes
space() { timeout 5 stat -f -c '%a %S %b' "$1" 2>/dev/null | awk '{ printf "%.0f %.0f\n", $1 * $2, $3 * $2 }'; }

node() { # PID HOME CONTAINER
  root=/proc/$1/root
  kind=''
  for one in fe be; do [ ! -e "$root$2/conf/$one.conf" ] || kind=$one; done
  [ -n "$kind" ] || return 0
  folder=$kind
  if tr '\0' '\n' 2>/dev/null <"/proc/$1/cmdline" | grep -qx -e --cn; then kind=cn; fi
  # Our containers copy the conf file when they start. Only the mounted one has the settings that a deploy changed live.
  conf=$root${2%/*}/run/conf/$folder/$kind.conf
  [ -r "$conf" ] || conf=$root$2/conf/$kind.conf
  {
    printf 'kind %s\nhome %s\ncontainer %s\n' "$kind" "$2" "$3"
    printf 'cgroups %s\n' "$(tr '\n' ' ' 2>/dev/null <"/proc/$1/cgroup")"
    printf 'unit %s\n' "$(sed -n 's|.*/\([^/]*\.service\).*|\1|p' "/proc/$1/cgroup" 2>/dev/null | tail -n 1)"
    awk '/^Uid:/ { uid = $2 } /^Gid:/ { print "user", uid ":" $2 }
      /^Cpus_allowed_list:/ { print "cpus", $2 } /^Mems_allowed_list:/ { print "mems", $2 }' "/proc/$1/status" 2>/dev/null
    # numactl binds the memory of one process, and Docker that of a container.
    printf 'bound %s\n' "$(sed -n '1s/^[^ ]* bind[^: ]*:\([0-9,-]*\).*/\1/p' "/proc/$1/numa_maps" 2>/dev/null)"
    # This shell may use all of the machine.
    sed -n 's/^Cpus_allowed_list:/all_cpus/p; s/^Mems_allowed_list:/all_mems/p' /proc/self/status 2>/dev/null
    awk '/^Max open files/ { print "nofile", $4 } /^Max processes/ { print "nproc", $3 }' "/proc/$1/limits" 2>/dev/null
    if [ "$kind" = fe ]; then
      meta=$(sed -n 's/^[[:space:]]*meta_dir[[:space:]]*=[[:space:]]*\(.*[^[:space:]]\).*/\1/p' "$conf" 2>/dev/null | tail -n 1)
      # shellcheck disable=SC2016 # as people write it
      case $meta in '' | '${STARROCKS_HOME}/meta') meta=$2/meta ;; esac
      printf 'meta %s\nmeta_space %s\n' "$meta" "$(space "$root$meta")"
    fi
  } | put node
  put conf 2>/dev/null <"$conf"
  variables "$1" | put environ
}

echo starrocks-ha | put begin
id -u | put user
printf '%s' "$inspected" | put inspected
printf '%s' "$images" | put images
printf '%s\n' "$inspected" | awk -F '"' '
  $2 == "Id" { id = $4 }
  $2 == "Pid" { pid = $3; gsub(/[^0-9]/, "", pid); if (pid > 0) print pid, id }
' | while read -r pid id; do
  below "$pid" | once | while read -r own home; do node "$own" "$home" "$id"; done
done

# Other processes, also of containers that nobody listed. The brackets keep this search from finding itself.
grep -lE 'com\.starrocks\.StarRocksF[E]|/be/lib/starrocks_b[e]' /proc/[0-9]*/cmdline 2>/dev/null |
  while IFS=/ read -r _ _ pid _; do
    below "$pid" | once | while read -r own home; do node "$own" "$home" ''; done
  done
echo ok | put end
