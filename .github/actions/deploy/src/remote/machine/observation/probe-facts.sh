# Facts about one machine, for the `factCommands` of conditions/. probe.sh has the rest of the script, and its conventions.
# A fact is one line, and `?` if the machine cannot tell.

# --- host names

# known_names NAMES: prints each name with its address, and with the name of that address, `?` for what is not known. Debian
# writes 127.0.1.1 beside a machine's own name, which matters only if no line has another address.
known_names() {
  for host_name in $1; do
    {
      resolved=$(timeout 4 getent ahostsv4 "$host_name" | awk -v own='^127[.]0[.][01][.]1$' '!at || (at ~ own && $1 !~ own) { at = $1 } END { print at }')
      reverse_name=$([ -z "$resolved" ] || timeout 4 getent hosts "$resolved" | awk '{ print $2; exit }')
      printf '%s=%s=%s ' "$host_name" "${resolved:-?}" "${reverse_name:-?}"
    } &
  done
  wait
}

# copied_names NAMES: prints `CONTAINER PATH NAME=ADDRESS …;` for each running container of ours, with the names for which its copy of
# /etc/hosts has another line than the machine's file; `?` where it has none
copied_names() {
  [ -n "$1" ] && ids=$(ask_docker ps -aq --no-trunc --filter name=starrocks-) && [ -n "$ids" ] || return 0
  # shellcheck disable=SC2086 # ids are words
  ask_docker inspect --format '{{.State.Running}} {{.Name}} {{.HostsPath}}' $ids | awk -v names="$1" -v own="$machine_root/etc/hosts" '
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

# first_line_of FILE: `read` goes byte by byte, and would get only the first byte of a setting under /proc/sys
first_line_of() { head -n 1 "$1" 2>/dev/null || echo '?'; }
# pid_of PROGRAM
pid_of() { grep -lxE "$1" /proc/[0-9]*/comm 2>/dev/null | sed -n 's|^/proc/\([0-9]*\)/comm|\1|p' | head -n 1; }
# free_kib FOLDER
free_kib() { timeout 5 df -a -Pk "$1" 2>/dev/null | awk 'NR == 2 { print $4 }'; }

# nearest_existing PATH: prints it, or its nearest parent that exists
nearest_existing() {
  path=/${1#/}
  while [ ! -e "$path" ]; do path=${path%/*} path=${path:-/}; done
  printf '%s' "$path"
}

clock_synchronised() {
  is_synchronised=$(timeout 3 timedatectl show -p NTPSynchronized --value 2>/dev/null)
  [ "$is_synchronised" = yes ] || ! timeout 3 chronyc -n tracking 2>/dev/null | grep -q '^Leap status *: Normal' || is_synchronised=yes
  echo "${is_synchronised:-?}"
}

# ntp_client: prints `on`, `off` for one that is installed and does not run, or `none`
ntp_client() {
  ntp_settings=$(timeout 3 timedatectl show -p CanNTP -p NTP 2>/dev/null)
  case $ntp_settings in *'NTP=yes'*'NTP=yes'*) echo on ;; *CanNTP=yes*) echo off ;; *) echo none ;; esac
}

# docker_package: prints the package that Docker Engine came with
docker_package() {
  for package in docker-ce docker.io; do
    if dpkg -s "$package" 2>/dev/null | grep -q '^Status: .* installed$' || rpm -q "$package" >/dev/null 2>&1; then
      echo "$package"
      return
    fi
  done
}

may_sudo() {
  has_program sudo || { echo missing; return; }
  if timeout 3 sudo -n true >/dev/null 2>&1; then echo yes; else echo no; fi
}

missing_tools() {
  set -- awk base64 cat chmod chown comm cp cut date dd df du find flock grep head id mkdir mktemp mv nice readlink rm rmdir sed
  for tool in "$@" sha256sum sleep sort stat sync tail tar timeout touch tr wc xargs; do
    has_program "$tool" || printf '%s ' "$tool"
  done
}

# distribution: prints the distribution, those that it is like, and its release: `ubuntu debian 24.04`
distribution() {
  for key in ID ID_LIKE VERSION_ID; do
    sed -n "s/^$key=//p" /etc/os-release 2>/dev/null | tr -d "\"'" | head -n 1
  done | tr '\n' ' '
}

oom_kills() {
  { timeout 3 dmesg 2>/dev/null || timeout 5 journalctl -k -n 5000 --no-pager -o cat 2>/dev/null; } |
    grep -iE 'out of memory: killed process'
}

# docker_space: prints `KIB FOLDER` for the fuller one of Docker's folders. Since version 29, a new Docker leaves images and
# the files of containers to containerd, whatever its `data-root` is.
docker_space() {
  docker_info=$(ask_docker info --format '{{.DockerRootDir}}{{"\n"}}{{.DriverStatus}}')
  data_root=${docker_info%%"$line_end"*}
  set -- "${data_root:-/var/lib/docker}"
  case $docker_info in *io.containerd.snapshotter*)
    data_root=$(sed -n "/^ *\[/q; s/^ *root *= *[\"']\(.*\)[\"'].*/\1/p" "$machine_root/etc/containerd/config.toml" 2>/dev/null)
    set -- "$1" "${data_root:-/var/lib/containerd}"
    ;;
  esac
  for folder; do printf '%s %s\n' "$(free_kib "$(nearest_existing "$folder")")" "$folder"; done | sort -n
}

# mount_options_of PATH: prints how its file system is mounted
mount_options_of() {
  mount_point=$(timeout 5 df -aP "$(nearest_existing "$1")" 2>/dev/null | awk 'NR == 2 { print $6 }')
  awk -v at="$mount_point" '$2 == at { found = $4 } END { print found }' /proc/mounts
}

# stat_of OPTIONS FORMAT FOLDER...: prints a word for each folder, or for its nearest parent that exists
stat_of() {
  options=$1 format=$2
  shift 2
  for folder; do
    shift
    set -- "$@" "$(nearest_existing "$folder")"
  done
  if values=$(timeout 3 stat "$options" "$format" "$@" 2>/dev/null); then printf %s "$values" | tr ' \n' '_ '; else echo '?'; fi
}

# entries_of COUNT FOLDER...: prints `./` for each folder, then `NAME/` for some of the things there that no deploy makes
entries_of() {
  count=$1
  shift
  for folder; do
    echo .
    [ ! -d "$folder" ] || timeout 3 find "$folder/" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name '.lock*' ! -name .staged \
      ! -name state ! -name 'starrocks-ha*' -printf '%f\n' 2>/dev/null | head -n "$count"
  done | tr '\n' /
}

# selinux_of FOLDER...: prints the mode of SELinux, and if it confines containers, the label of each folder
selinux_of() {
  mode=$(timeout 3 getenforce 2>/dev/null) || mode=absent
  [ "$mode" = Enforcing ] || { echo "$mode"; return; }
  case $(ask_docker info --format '{{json .SecurityOptions}}') in
    *selinux* | '') echo "$mode $(stat_of -Lc %C "$@")" ;;
    *) echo unused ;;
  esac
}

# --- what the next boot does

# late_settings FILE: prints `NAME=VALUE=FILE;` for each setting of the kernel that a file sets after this one. The files count
# in the order of their names, and of two with one name only the one in the first folder (sysctl.d(5)).
late_settings() {
  for folder in /etc /run /usr/local/lib /usr/lib; do printf '%s\n' "$machine_root$folder"/sysctl.d/*.conf; done |
    awk -F / -v ours="${1##*/}" '$NF > ours && !seen[$NF]++ { print $NF "/" $0 }' | sort -t / -k 1,1 | cut -d / -f 2- |
    awk -v top="$machine_root" '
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
is_hosts_file_rewritten() { grep -qs '^#.*manage_etc_hosts' "$machine_root/etc/hosts"; }

hosts_template() {
  is_hosts_file_rewritten || return 0
  named_file=$(sed -n 's|^#.*\(/etc/cloud/templates/hosts[.a-z]*[.]tmpl\).*|\1|p' "$machine_root/etc/hosts" | head -n 1)
  [ ! -f "$machine_root$named_file" ] || echo "$named_file"
}

# hosts_lines_lost_at_boot NAMES: prints `LINE;` for each line of /etc/hosts that the next boot removes, if it has one of these names or
# one that a fix gave to an address
hosts_lines_lost_at_boot() {
  is_hosts_file_rewritten || return 0
  template=$(hosts_template)
  awk -v names=" $1 " -v template="${template:+$machine_root$template}" '
    BEGIN {
      while (template != "" && (getline < template) > 0) for (i = 2; i <= NF && $1 !~ /^#/; i++) stays[$1, $i] = 1
    }
    { sub(/[#;].*/, ""); $1 = $1 }
    $1 !~ /^127[.]0[.][01][.]1$/ {
      for (i = 2; i <= NF; i++)
        if ((index(names, " " $i " ") || $i ~ /^starrocks-[0-9a-f-]+$/) && !(($1, $i) in stays)) { printf "%s;", $0; next }
    }' "$machine_root/etc/hosts"
}

# own_addresses: prints the addresses of the machine's interfaces, those of IPv6 as 32 digits; `?` if the kernel hides them
own_addresses() {
  [ -r /proc/net/fib_trie ] || { echo '?' && return; }
  awk '$1 == "|--" { at = $2 } $1 == "/32" && $3 == "LOCAL" && !seen[at]++ { printf "%s ", at }' /proc/net/fib_trie
  [ ! -r /proc/net/if_inet6 ] || awk '{ printf "%s ", $1 }' /proc/net/if_inet6
}

# disks_by_device FOLDER...: prints `DEVICE MOUNT_POINT;` for each disk of these folders that fstab names by its place on a bus
disks_by_device() {
  [ ! -r "$machine_root/etc/fstab" ] || awk -v folders="$*" '
    BEGIN { split(folders, folder, " ") }
    $1 ~ /^[/]dev[/]((s|v|xv|h)d[a-z]|nvme[0-9])/ && $2 ~ /^[/]./ {
      sub(/[/]$/, "", $2)
      for (i in folder) if (index(folder[i] "/", $2 "/") == 1) { printf "%s %s;", $1, $2; next }
    }' "$machine_root/etc/fstab"
}
