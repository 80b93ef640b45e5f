# Looks for signs of known problems on one machine, and changes nothing. POSIX sh; any program may be missing, and
# everything that can hang has a limit.
#
#   probe.sh [container NAME] [log NAME LINES] [file NAME PATH LINES] [tcp ADDRESS PORT] [registry IMAGE]
#            [period NAME SINCE UNTIL] [machine ADDRESS FOLDER FACTS NAMES FOLDERS] ...
#
# Before this text stand functions `fact_NAME`, which print the facts that conditions/ asks for.
# Prints lines from `begin` to `end`, one for each question and in that order: `tcp` and `registry` as one word, the
# others in base64, so that no log can forge an answer.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1
exec </dev/null
# Tests set it, and play a machine below that folder.
top=${MACHINE_ROOT:-}

# The end of a log matters most, and the limit protects the memory of the runner.
put() { printf '\n%s %s\n' "$1" "$(tail -c 200000 | base64 -w 0)"; }

# Ask a daemon that hangs only once: each further question would wait as long again.
docker_ok=''
command -v docker >/dev/null 2>&1 && timeout 5 docker version >/dev/null 2>&1 && docker_ok=yes
ask() { [ -n "$docker_ok" ] && timeout 5 docker "$@" 2>/dev/null; }

# --- reachability

line_end='
'

# verdict EXIT TEXT: sets `state`
verdict() {
  case $1:$2 in
    0:*) state=open ;;
    124:* | *'imed out'*) state=timeout ;;
    *refused*) state=refused ;;
    *[Uu]nreachable* | *'No route'*) state=unreachable ;;
    *) state=unknown ;;
  esac
}

# Names are looked up first: a slow name server is no firewall.
addresses_of() { # HOST PORT ...: prints ` NAME=ADDRESS ` for each name, and ` NAME= ` if it has none
  command -v getent >/dev/null 2>&1 || return 0
  for one in $(printf '%s\n' "$@" | grep '^[^:]*[A-Za-z][^:]*$' | sort -u); do
    printf ' %s=%s ' "$one" "$(timeout 4 getent ahosts "$one" | awk '{ print $1; exit }')" &
  done
  wait
}

# at_of HOST: sets `at` to its address, '' if nobody knows it
at_of() {
  at=$1
  case $known in *" $1="*) at=${known#*" $1="} at=${at%% *} ;; esac
}

# by_bash HOST PORT ...: prints `HOST PORT RESULT` for each that answers within 2 s, then `done`. One process tries them
# all, to load machines with many neighbours less. Each try has a process group, so that none stays behind.
by_bash() {
  left=$#
  while [ "$left" -gt 0 ]; do
    at_of "$1"
    set -- "$@" "$1" "$2" "$at"
    shift 2
    left=$((left - 2))
  done
  # --norc: with a socket as standard input bash expects a remote login and reads that file, which may take minutes.
  # shellcheck disable=SC2016 # for bash
  timeout 10 bash --norc --noprofile -c '
    set -m
    while [ $# -gt 0 ]; do
      { said=$({ exec 3<>"/dev/tcp/$3/$2"; } 2>&1) && said=": open"; echo "$1 $2 ${said##*: }"; } &
      tries="$tries $!" groups="$groups -$!"
      shift 3
    done
    { sleep 2; kill -- $groups; } >/dev/null &
    wait $tries
    kill -- -$!
    echo done' bash "$@" 2>/dev/null
}

by_nc() {
  said=$(timeout 2 nc -z -v -w 2 "$1" "$2" 2>&1)
  verdict $? "$said"
}

by_curl() {
  case $1 in *:*) set -- "[$1]" "$2" ;; esac
  said=$(timeout 4 curl -sS --noproxy '*' --connect-timeout 2 -m 3 -o /dev/null -w 'after=%{time_connect}' "http://$1:$2/" 2>&1)
  # Connected is enough: a port that speaks no HTTP is open too.
  case $said in *after=0.000000* | *after=0 | *after=0.000) verdict 1 "$said" ;; *after=*) state=open ;; *) state=unknown ;; esac
}

# For machines where bash is missing or was built without network redirections.
without_bash() { # HOST PORT
  state=unknown
  at_of "$1"
  for tool in nc curl; do
    [ -n "$at" ] && [ "$state" = unknown ] && command -v "$tool" >/dev/null 2>&1 && "by_$tool" "$at" "$2"
  done
  echo "tcp $1 $2 $state"
}

try() { # try HOST PORT ...: a line `tcp HOST PORT STATE` for each
  tried=$line_end$(by_bash "$@")
  while [ $# -gt 0 ]; do
    state=unknown
    # The usual answers come first: cutting a line out of a long text takes a shell far longer than matching it.
    case $tried in
      *"$line_end$1 $2 open"*) state=open ;;
      *"$line_end$1 $2 Connection refused"*) state=refused ;;
      *"$line_end$1 $2 No route"*) state=unreachable ;;
      *"$line_end$1 $2 "*)
        said=${tried#*"$line_end$1 $2 "}
        verdict 1 "${said%%"$line_end"*}"
        ;;
      *"${line_end}done") state=timeout ;;
    esac
    if [ "$state" = unknown ]; then without_bash "$1" "$2" & else echo "tcp $1 $2 $state"; fi
    shift 2
  done
  wait
}

# reach HOST PORT ...: lines `tcp HOST PORT STATE`, in which an answer comes before a `timeout` of its port. Within 2 s,
# the kernel may send as few as two packets to a port, and a bad network loses both. So each silent port is tried three
# times more, at once.
reach() {
  known=$(addresses_of "$@")
  first=$(try "$@")
  silent=$(printf '%s\n' "$first" | sed -n 's/^tcp \(.*\) timeout$/\1/p')
  # shellcheck disable=SC2086 # these are words
  [ -z "$silent" ] || try $silent $silent $silent | grep -v ' timeout$'
  printf '%s\n' "$first"
}

# registry_of IMAGE: host and port, by Docker's rule: the part before the first slash, if it looks like a host
registry_of() {
  first=''
  case $1 in */*) first=${1%%/*} ;; esac
  case $first in
    *.* | *:* | localhost) ;;
    *) first=$(ask info --format '{{.IndexServerAddress}}' | sed -n 's|^https\{0,1\}://\([A-Za-z0-9.:-]*\).*|\1|p') ;;
  esac
  # An IPv6 address stands in brackets.
  case $first in
    '') ;;
    *\]) printf '%s 443\n' "$first" ;;
    *:*) printf '%s %s\n' "${first%:*}" "${first##*:}" ;;
    *) printf '%s 443\n' "$first" ;;
  esac | tr -d '[]'
}

registry() { # registry IMAGE
  at=$(registry_of "$1")
  # With a proxy or a mirror, the daemon takes another way than this shell.
  other=$(ask info --format '{{.HTTPSProxy}}{{range .RegistryConfig.Mirrors}}{{.}}{{end}}')
  if [ -z "$at" ] || [ -n "$other" ]; then echo unknown; else reach "${at% *}" "${at#* }" | sed -n '1s/.* //p'; fi
}

# BDB looks up its own address in reverse: a silent name server delays the start of an FE for minutes.
backwards() {
  timeout 4 getent hosts "$1" >/dev/null 2>&1
  case $? in 124) echo hangs ;; 127) echo '?' ;; *) echo answers ;; esac
}

# Ask other machines all at once: one after the other, a machine that is cut off would exceed the limit of its answer.
# Each line is short, so a pipe never cuts it.
far() {
  left=$#
  while [ "$left" -gt 0 ]; do
    words=3
    case $1 in
      tcp) set -- "$@" "$2" "$3" ;;
      registry)
        (printf 'registry %s - %s\n' "$2" "$(registry "$2")") &
        words=2
        ;;
      machine)
        (printf 'reverse %s - %s\n' "$2" "$(backwards "$2")") &
        words=5
        ;;
      file | period) words=4 ;;
      log) ;;
      container) words=2 ;;
      *) words=1 ;;
    esac
    shift "$words"
    left=$((left - words))
  done
  [ $# -eq 0 ] || reach "$@"
  wait
}

found=$line_end$(far "$@")
# found WHAT: sets `answer`
found() {
  answer=${found#*"$line_end$1 "}
  answer=${answer%%"$line_end"*}
}

# known_names NAMES: prints each name with its address, and with the name of that address, `?` for what is not known. Debian
# writes 127.0.1.1 beside a machine's own name, which matters only if no line has another address.
known_names() {
  for one in $1; do
    {
      at=$(timeout 4 getent ahostsv4 "$one" | awk -v own='^127[.]0[.][01][.]1$' '!at || (at ~ own && $1 !~ own) { at = $1 } END { print at }')
      back=$([ -z "$at" ] || timeout 4 getent hosts "$at" | awk '{ print $2; exit }')
      printf '%s=%s=%s ' "$one" "${at:-?}" "${back:-?}"
    } &
  done
  wait
}

# copied_names NAMES: prints `CONTAINER PATH NAME=ADDRESS …;` for each running container, with the names for which its copy of
# /etc/hosts has another line than the machine's file; `?` where it has none
copied_names() {
  [ -n "$1" ] && ids=$(ask ps -aq --no-trunc) && [ -n "$ids" ] || return 0
  # shellcheck disable=SC2086 # ids are words
  ask inspect --format '{{.State.Running}} {{.Name}} {{.HostsPath}}' $ids | awk -v names="$1" -v own="$top/etc/hosts" '
    function scan(path,   line, word, n, i, more) {
      while ((more = (getline line < path)) > 0) {
        sub(/#.*/, "", line); n = split(line, word)
        for (i = 2; i <= n && word[1] !~ /:/; i++) if (!((path, word[i]) in at)) at[path, word[i]] = word[1]
      }
      close(path)
      return more == 0
    }
    BEGIN { count = split(names, name); scan(own) }
    $1 == "true" && NF == 3 && scan($3) {
      printf "%s %s", substr($2, 2), $3
      for (i = 1; i <= count; i++)
        if (at[$3, name[i]] != at[own, name[i]]) printf " %s=%s", name[i], (at[$3, name[i]] == "" ? "?" : at[$3, name[i]])
      printf ";"
    }'
}

# --- settings of the machine

# The shell reads byte by byte, and gets only the first byte of a setting under /proc/sys.
value() { head -n 1 "$1" 2>/dev/null || echo '?'; }
# Only the first line: no value may add another fact.
fact() { printf '%s %s\n' "$1" "${2%%"$line_end"*}"; }
running() { grep -lxE "$1" /proc/[0-9]*/comm 2>/dev/null | sed -n 's|^/proc/\([0-9]*\)/comm|\1|p' | head -n 1; }
column() { timeout 5 df -a "$1" "$2" 2>/dev/null | awk 'NR == 2 { print $4 }'; }

# existing PATH: prints it, or its nearest parent that exists
existing() {
  path=/${1#/}
  while [ ! -e "$path" ]; do path=${path%/*} path=${path:-/}; done
  printf '%s' "$path"
}

synchronised() {
  said=$(timeout 3 timedatectl show -p NTPSynchronized --value 2>/dev/null)
  [ "$said" = yes ] || ! timeout 3 chronyc -n tracking 2>/dev/null | grep -q '^Leap status *: Normal' || said=yes
  echo "${said:-?}"
}

# ntp_client: prints `on`, `off` for one that is installed and does not run, or `none`
ntp_client() {
  said=$(timeout 3 timedatectl show -p CanNTP -p NTP 2>/dev/null)
  case $said in *'NTP=yes'*'NTP=yes'*) echo on ;; *CanNTP=yes*) echo off ;; *) echo none ;; esac
}

# docker_package: prints the package that Docker Engine came with
docker_package() {
  for one in docker-ce docker.io; do
    if dpkg -s "$one" 2>/dev/null | grep -q '^Status: .* installed$' || rpm -q "$one" >/dev/null 2>&1; then
      echo "$one"
      return
    fi
  done
}

may_sudo() {
  command -v sudo >/dev/null 2>&1 || { echo missing; return; }
  if timeout 3 sudo -n true >/dev/null 2>&1; then echo yes; else echo no; fi
}

missing() {
  for tool in awk base64 cat cut date df find flock grep head id mkdir mv rm sed sha256sum sort tail tar timeout tr; do
    command -v "$tool" >/dev/null 2>&1 || printf '%s ' "$tool"
  done
}

# system: prints the distribution, those that it is like, and its release: `ubuntu debian 24.04`
system() {
  for name in ID ID_LIKE VERSION_ID; do
    sed -n "s/^$name=//p" /etc/os-release 2>/dev/null | tr -d "\"'" | head -n 1
  done | tr '\n' ' '
}

kills() {
  { timeout 3 dmesg 2>/dev/null || timeout 5 journalctl -k -n 5000 --no-pager -o cat 2>/dev/null; } |
    grep -iE 'out of memory: killed process'
}

# docker_space: prints `KIB FOLDER` for the fuller one of Docker's folders. Since version 29, a new Docker leaves images and
# the files of containers to containerd, whatever its `data-root` is.
docker_space() {
  said=$(ask info --format '{{.DockerRootDir}}{{"\n"}}{{.DriverStatus}}')
  root=${said%%"$line_end"*}
  set -- "${root:-/var/lib/docker}"
  case $said in *io.containerd.snapshotter*)
    root=$(sed -n "/^ *\[/q; s/^ *root *= *[\"']\(.*\)[\"'].*/\1/p" "$top/etc/containerd/config.toml" 2>/dev/null)
    set -- "$1" "${root:-/var/lib/containerd}"
    ;;
  esac
  for one; do printf '%s %s\n' "$(column -Pk "$(existing "$one")")" "$one"; done | sort -n
}

# options_of PATH: prints how its file system is mounted
options_of() {
  at=$(timeout 5 df -aP "$(existing "$1")" 2>/dev/null | awk 'NR == 2 { print $6 }')
  awk -v at="$at" '$2 == at { found = $4 } END { print found }' /proc/mounts
}

# stat_of OPTIONS FORMAT FOLDER...: prints a word for each folder, or for its nearest parent that exists
stat_of() {
  options=$1 format=$2
  shift 2
  for one; do
    shift
    set -- "$@" "$(existing "$one")"
  done
  if said=$(timeout 3 stat "$options" "$format" "$@" 2>/dev/null); then printf %s "$said" | tr ' \n' '_ '; else echo '?'; fi
}

# entries_of COUNT FOLDER...: prints `./` for each folder, then `NAME/` for some of the things there that no deploy makes
entries_of() {
  count=$1
  shift
  for one; do
    echo .
    [ ! -d "$one" ] || timeout 3 find "$one/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.lock*' ! -name .staged \
      ! -name state ! -name 'starrocks-ha*' -printf '%f\n' 2>/dev/null | head -n "$count"
  done | tr '\n' /
}

# selinux_of FOLDER...: prints the mode of SELinux, and if it confines containers, the label of each folder
selinux_of() {
  mode=$(timeout 3 getenforce 2>/dev/null) || mode=absent
  [ "$mode" = Enforcing ] || { echo "$mode"; return; }
  case $(ask info --format '{{json .SecurityOptions}}') in
    *selinux* | '') echo "$mode $(stat_of -Lc %C "$@")" ;;
    *) echo unused ;;
  esac
}

# --- what the next boot does

# late_settings FILE: prints `NAME=VALUE=FILE;` for each setting of the kernel that a file sets after this one. The files count
# in the order of their names, and of two with one name only the one in the first folder (sysctl.d(5)).
late_settings() {
  for one in /etc /run /usr/local/lib /usr/lib; do printf '%s\n' "$top$one"/sysctl.d/*.conf; done |
    awk -F / -v ours="${1##*/}" '$NF > ours && !seen[$NF]++ { print $NF "/" $0 }' | sort -t / -k 1,1 | cut -d / -f 2- |
    awk -v top="$top" '
      {
        while ((getline line < $0) > 0) {
          if (line !~ /^[ \t]*-?[a-z][^=;]*=[^=;]*$/) continue
          sub(/^[ \t]*-?/, "", line); sub(/[ \t]*=[ \t]*/, "=", line); sub(/[ \t\r]*$/, "", line)
          split(line, part, "="); gsub("/", ".", part[1])
          if (!(part[1] in last)) order[++count] = part[1]
          last[part[1]] = part[2] "=" substr($0, length(top) + 1)
        }
      }
      END { for (i = 1; i <= count; i++) printf "%s=%s;", order[i], last[order[i]] }'
}

# cloud-init says in /etc/hosts that it writes this file at each boot, and from which template.
is_rewritten() { grep -qs '^#.*manage_etc_hosts' "$top/etc/hosts"; }

hosts_template() {
  is_rewritten || return 0
  path=$(sed -n 's|^#.*\(/etc/cloud/templates/hosts[.a-z]*[.]tmpl\).*|\1|p' "$top/etc/hosts" | head -n 1)
  [ ! -f "$top$path" ] || echo "$path"
}

# passing_lines NAMES: prints `LINE;` for each line of /etc/hosts that the next boot removes, if it has one of these names or
# one that a fix gave to an address
passing_lines() {
  is_rewritten || return 0
  path=$(hosts_template)
  awk -v names=" $1 " -v template="${path:+$top$path}" '
    BEGIN {
      while (template != "" && (getline < template) > 0) for (i = 2; i <= NF && $1 !~ /^#/; i++) stays[$1, $i] = 1
    }
    { sub(/[#;].*/, ""); $1 = $1 }
    $1 !~ /^127[.]0[.][01][.]1$/ {
      for (i = 2; i <= NF; i++)
        if ((index(names, " " $i " ") || $i ~ /^starrocks-[0-9a-f-]+$/) && !(($1, $i) in stays)) { printf "%s;", $0; next }
    }' "$top/etc/hosts"
}

# own_addresses: prints the addresses of the machine's interfaces, those of IPv6 as 32 digits; `?` if the kernel hides them
own_addresses() {
  [ -r /proc/net/fib_trie ] || { echo '?' && return; }
  awk '$1 == "|--" { at = $2 } $1 == "/32" && $3 == "LOCAL" && !seen[at]++ { printf "%s ", at }' /proc/net/fib_trie
  [ ! -r /proc/net/if_inet6 ] || awk '{ printf "%s ", $1 }' /proc/net/if_inet6
}

# disks_by_device FOLDER...: prints `DEVICE MOUNT_POINT;` for each disk of these folders that fstab names by its place on a bus
disks_by_device() {
  [ ! -r "$top/etc/fstab" ] || awk -v folders="$*" '
    BEGIN { split(folders, folder, " ") }
    $1 ~ /^[/]dev[/]((s|v|xv|h)d[a-z]|nvme[0-9])/ && $2 ~ /^[/]./ {
      sub(/[/]$/, "", $2)
      for (i in folder) if (index(folder[i] "/", $2 "/") == 1) { printf "%s %s;", $1, $2; next }
    }' "$top/etc/fstab"
}

machine() { # ADDRESS FOLDER FACTS NAMES FOLDERS
  fact system "$(system)"
  fact zone "$(date +%z)"
  fact now "$(date +%s)"
  for name in $3; do fact "$name" "$("fact_$name" "$1" "$2" "$4" "$5")"; done
}

# Prints the end of a regular file. A pipe or a device may never end.
end_of() { # PATH LINES
  [ -f "$1" ] || return 0
  if [ -r "$1" ]; then timeout 5 tail -n "$2" "$1" 2>/dev/null; else echo 'this user may not read it'; fi
}

echo starrocks-ha | put begin
while [ $# -gt 0 ]; do
  case $1 in
    container)
      ask inspect --type container --format \
        '{{.State.Status}} {{.State.ExitCode}} {{.State.OOMKilled}} {{.RestartCount}} {{.State.Error}}' "$2" | put container
      shift 2
      ;;
    log)
      if [ -n "$docker_ok" ]; then timeout 5 docker logs --tail "$3" "$2" 2>&1; fi | put log
      shift 3
      ;;
    period)
      if [ -n "$docker_ok" ]; then timeout 10 docker logs --since "$3" --until "$4" "$2" 2>&1; fi | put period
      shift 4
      ;;
    file)
      end_of "$3" "$4" | put file
      shift 4
      ;;
    tcp)
      for answer in open refused unreachable unknown timeout; do
        case $found in *"${line_end}tcp $2 $3 $answer"*) break ;; esac
      done
      printf '\ntcp %s\n' "$answer"
      shift 3
      ;;
    registry)
      found "registry $2 -"
      printf '\nregistry %s\n' "$answer"
      shift 2
      ;;
    machine)
      machine "$2" "$3" "$4" "$5" "$6" | put machine
      shift 6
      ;;
    *) exit 64 ;;
  esac
done
echo ok | put end
