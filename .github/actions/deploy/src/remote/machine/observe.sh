# Observes one machine and changes nothing. POSIX sh; needs coreutils, grep, sed, awk, GNU find, util-linux, and docker
# if it is there. No here-document: bash before 5.1 writes each to a file, which fails on a full disk.
#
#   observe.sh [inside MEMORY] DEPLOY_DIR [again] [fe META STATE COPY] [be NAME STATE COPY COUNT FOLDER...]...
#              [conf PATH SHA256]... [port N]... [image REF]... [disk PATH...]
#
# Prints one line `seen base64`: facts, each `name bytes`, a newline, so many bytes, a newline; the last one is `end`.
# Starting programs is slow, so the shell does what it can itself, and `again` skips what does not change within a run
# (the releases of docker and Compose, which cost as much as all the rest). `inside` is for a session, which encodes its
# answers, knows the owner of the lock, and keeps the folder MEMORY until it ends.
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
# first FILE: sets `line` to its first line
first() {
  line=''
  [ ! -r "$1" ] || read -r line <"$1" || :
}
# content FILE: sets `text` to the text of a small file
content() {
  text=''
  while IFS= read -r line || [ -n "$line" ]; do text=$text$line$line_end; done <"$1"
}

inside='' again='' engine='' compose='' inspected='' files='' staged='' mounted='' sought=''
[ "$1" != inside ] || { inside=$2; shift 2; }
dir=$1
shift
[ "${1-}" != again ] || { again=yes; shift; }

# Without one of these, existing data could look missing.
for tool in awk find flock grep sed sha256sum tar timeout; do
  command -v "$tool" >/dev/null 2>&1 || fact lacking "$tool"
done
# Other finds lack -printf, and busybox lacks the other options too.
ask_find() { find / -maxdepth 0 -printf '' -quit 2>/dev/null || fact lacking 'find of GNU findutils'; }

# --- docker: missing, forbidden and stopped need three different fixes
# try ARGUMENT...: sets `said` to the answer or error of docker; one that hangs must not block the rest
try() { said=$(timeout 8 docker "$@" 2>&1); }
# ask ARGUMENT...: prints the answer without warnings
ask() { timeout 8 docker "$@" 2>/dev/null; }
# inspect: our containers by label, and hand-made ones of the same names, which can be adopted. If one disappears
# meanwhile, docker fails but prints the others. A timeout must fail: the machine would seem to have none.
inspect() {
  ids=$(printf '%s\n' "$all" |
    sed -nE '/starrocks-ha\.cluster=|"Names":"starrocks-(fe|cn|be(-[0-9]+)?)"/s/.*"ID":"([0-9a-f]*)".*/\1/p') || return 1
  # shellcheck disable=SC2086 # ids are hexadecimal words
  [ -z "$ids" ] || inspected=$(ask inspect $ids) || [ $? != 124 ]
}
is_podman() {
  try --version
  case $said in *podman*) ;; *) return 1 ;; esac
}
usable=''
if ! command -v docker >/dev/null 2>&1; then
  fact docker-error not-installed
elif [ -z "$again" ] && is_podman; then
  fact docker-error podman
elif [ -z "$again" ] && ! { try version --format '{{.Server.Version}}' && engine=${said##*"$line_end"}; }; then
  fact docker-error "$(printf %.1000s "$said")"
elif [ -z "$again" ] && ! { try compose version --short && compose=${said##*"$line_end"}; }; then
  fact docker-error no-compose
elif ! try ps -a --no-trunc --format '{{json .}}'; then
  fact docker-error "$(printf %.1000s "$said")"
elif all=$said && ! inspect; then
  fact docker-error ''
else
  usable=yes
  fact docker "$engine$line_end$compose"
  # A Docker that has run a container of ours is fit for it, unless it is that of another machine.
  case ${again:-${DOCKER_HOST:-${DOCKER_CONTEXT:-$inspected}}} in
    yes | *'"StartedAt": "'[1-9]* | *'"StartedAt":"'[1-9]*) ;;
    *)
      first /proc/sys/kernel/hostname
      fact hostname "$line"
      fact docker-host "$(ask context inspect --format '{{.Endpoints.docker.Host}}')"
      fact docker-info "$(ask info --format '{{.DockerRootDir}}{{"\n"}}name {{.Name}}{{"\n"}}system {{.OperatingSystem}}{{"\n"}}{{json .SecurityOptions}}')"
      ;;
  esac
  fact containers "$all"
  [ -z "$ids" ] || fact inspected "$inspected"
  [ -n "$inside" ] || look_at_exits
  by_hand=$(printf '%s\n' "$all" | sed -nE '/starrocks-ha\.cluster=/!s/.*"Names":"(starrocks-(fe|cn|be(-[0-9]+)?))".*/\1/p')
  for name in $by_hand; do
    kind=${name#starrocks-} kind=${kind%%-*}
    text=$(ask exec "$name" cat "/opt/starrocks/$kind/conf/$kind.conf" | head -c 100000)
    fact conf "$name$line_end$text$line_end"
  done
  if [ -n "$by_hand" ]; then
    images=$(printf '%s\n' "$inspected" | awk -F '"' '$2 == "Image" && $4 ~ /^sha256:/ { print $4 }')
    # shellcheck disable=SC2086 # ids are words
    fact image-env "$(ask image inspect --format '{{.Id}} {{json .Config.Env}}' $images)"
  fi
fi

# existing PATH: sets `there` to it, or to its nearest parent that exists
existing() {
  there=/${1#/}
  while [ ! -e "$there" ]; do there=${there%/*} there=${there:-/}; done
}

# visible PATH...: reports what this user may not read. If that counted as empty, a machine with data would pass for a
# new one.
visible() {
  for one in "$@"; do
    existing "$one"
    if [ -d "$there" ]; then [ -x "$there" ] || fact unseen "$there"; fi
    if [ "$there" = "$one" ]; then [ -r "$there" ] || fact unseen "$there"; fi
  done
}

# --- files of this tool
visible "$dir" "$dir/state/deployed.json" "$dir/state/adopted" "$dir/.lock" "$dir/.staged"
if cd "$dir" 2>/dev/null; then
  files=$(find . -printf '' \( -path ./data -o -path ./log -o -path ./state -o -path ./.staged -o -path ./replaced \) -prune -o -type f \
    ! -name '.lock*' ! -name '*.starrocks-ha-new' -exec sha256sum {} + 2>/dev/null) || ask_find
  fact files "$files"
  for one in .staged/*; do [ ! -d "$one" ] || staged=$staged${one#.staged/}$line_end; done
  fact staged "$staged"
  if [ -r state/deployed.json ]; then content state/deployed.json && fact marker "$text"; fi
  if [ -s state/adopted ]; then
    content state/adopted && fact adopted "$text"
    for one in conf/*/*.conf starrocks-*.env; do
      [ ! -r "$one" ] || fact in-place "$one$line_end$(head -c 100000 "$one")$line_end"
    done
    fact entrypoints "$(grep -ls 'STARROCKS_ROOT:-/opt/starrocks' run/bin/*-entrypoint.sh)"
  fi
  if [ -s state/declined ]; then content state/declined && fact declined "$text"; fi
  if [ -s state/changing ]; then content state/changing && fact changing "$text"; fi
  if [ -s state/live ]; then content state/live && fact live "$text"; fi
  if [ -r state/definitions ]; then content state/definitions && fact definitions "$text"; fi
  # keepalived.sh writes it. The kernel lists each IPv4 address of the machine as a route to itself, and each IPv6 address
  # as 32 digits.
  first data/keepalived/state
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
  # Notes of earlier runs, which planner-facts.ts reads once, before a session begins.
  if [ -z "$inside" ]; then
    # Records of 0.5.0 and earlier have a fixed sentence instead of the field.
    text=$(grep -hoE '"removed_while_unreachable":[^]]*|[^" ]+ leaves the cluster unseen' state/history/*.json 2>/dev/null) && fact left "$text"
  fi
  # This shared lock lasts a moment and fails only while a run holds the machine.
  if [ -z "$inside" ] && [ -r .lock ] && ! flock -n -s 9 9<.lock; then
    text='{}'
    [ ! -r .lock.owner ] || content .lock.owner
    fact lock "$text"
  fi
  cd / || exit 1
else
  ask_find
fi

# remembers STATE COPY NAME: succeeds if either copy exists, and sets `line` to its text
remembers() {
  for copy in "$1/$3" "$2/$3"; do
    if [ -e "$copy" ]; then first "$copy" && return; fi
  done
  return 1
}

# filled FOLDER: succeeds if it holds a file, at any depth
filled() {
  [ -d "$1" ] || return 1
  for one in "$1"/*; do [ ! -f "$one" ] || return 0; done
  [ -n "$(find "$1" -mindepth 1 -type f -print -quit 2>/dev/null)" ]
}

# journalled FOLDER: succeeds if it holds the BDB journal. With je.* files alone, StarRocks calls it empty and exits.
journalled() {
  for one in "$1"/*.jdb; do [ ! -s "$one" ] || return 0; done
  return 1
}

# each FILE WORD: adds its lines to `told`, each after that word
each() {
  [ -r "$1" ] || return 0
  while read -r line || [ -n "$line" ]; do told="$told$2 $line$line_end"; done <"$1"
}

# newest WORD FILE...: adds the highest number of these images to `told`, after that word
newest() {
  word=$1 highest=-1
  shift
  for one; do
    one=${one##*/image.}
    case $one in *[!0-9]*) ;; *) [ "$highest" -ge "$one" ] || highest=$one ;; esac
  done
  [ "$highest" = -1 ] || told="$told$word $highest$line_end"
}

# age FOLDER STATE: adds the stamps of both to `told` (see the entrypoints), and the times at which a node wrote near the
# folder if the machine has no record of that node
age() {
  # A running node raises that of state/ last, so it is read first.
  first "$2/starrocks-ha.stamp"
  stamp=$line
  [ -e "$2/member" ] || stamp=,$(find "${1%/image}/" -maxdepth 2 -printf '%Ts\n' 2>/dev/null | sort -n | tail -n 1)
  first "$1/starrocks-ha.stamp"
  told="${told}age $1$line_end$line,$stamp$line_end"
}

look_fe() { # META STATE COPY
  told="meta empty$line_end"
  if [ -s "$1/image/ROLE" ] && [ -s "$1/image/VERSION" ] && journalled "$1/bdb"; then
    told="meta whole$line_end"
    age "$1/image" "$2"
  elif filled "$1"; then
    told="meta partial$line_end"
  fi
  if [ ! -s "$1/image/VERSION" ] && [ -e "$2/member" ]; then sought="${sought}image/VERSION $1$line_end"; fi
  # Since 3.5 the image is only in image/v2 (GlobalStateMgr.saveImage).
  newest image "$1"/image/image.[0-9]* "$1"/image/v2/image.[0-9]*
  [ "$highest" = -1 ] ||
    told=$told$(find "$1/image/image.$highest" "$1/image/v2/image.$highest" -printf 'last-image %s %Ts\n' 2>/dev/null)$line_end
  newest storage-image "$1"/image/starmgr/image.[0-9]*
  each "$1/image/ROLE" role
  each "$1/image/VERSION" version
  each "$1/image/starrocks-ha.recovery" recovery
  for one in member joining founding refused changed-settings; do
    if remembers "$2" "$3" "$one"; then told="$told$one $line$line_end"; fi
  done
  each "$2/switches" switch
  each "$2/uncompared" uncompared
  each "$2/loads" loads
  each "$2/peers" peer
  each "$3/peers" peer
}

# unmounted FOLDER: succeeds if fstab names a disk for it, and nothing is mounted there
unmounted() {
  table=${LIBMOUNT_FSTAB:-/etc/fstab}
  [ -r "$table" ] || return 1
  while read -r device at _; do
    case $device in '' | '#'*) continue ;; esac
    case $at in /?*) ;; *) continue ;; esac
    case $1/ in "${at%/}"/*) grep -qF " ${at%/} " /proc/mounts || return 0 ;; esac
  done <"$table"
  return 1
}

look_be() { # NAME STATE COPY COUNT FOLDER...
  told="name $1$line_end"
  if remembers "$2" "$3" member; then
    told="${told}member $line$line_end"
    # Below the cluster id, the file names the folders that had data, by their paths in the container.
    each "$copy" carried
  fi
  if [ -e "$2/member" ]; then first "$2/starrocks-ha.owner" && told="${told}owner $line$line_end"; fi
  first "$2/draining"
  [ -z "$line" ] || told="${told}drain $line $(date +%s)$line_end"
  first "$2/blacklisted"
  [ -z "$line" ] || told="${told}blacklisted $line$line_end"
  service=$1 state=$2 name=storage left=$4
  shift 4
  while [ "$left" -gt 0 ]; do
    lies "$service" "$name" "$1"
    visible "$lies" "$lies/cluster_id"
    # `<cluster id>-<release>` (cluster_id_mgr.cpp); the file is empty until the first heartbeat.
    first "$lies/cluster_id"
    id=${line%%[!0-9]*}
    told="${told}folder ${id:--}$line_end"
    first "$lies/starrocks-ha.owner"
    told="${told}owned ${line:--} $lies$line_end"
    if [ -n "$id" ]; then age "$lies" "$state"; elif [ -e "$state/member" ]; then sought="${sought}cluster_id $lies$line_end"; fi
    if [ -z "$id" ] && unmounted "$lies"; then told="${told}unmounted $1$line_end"; fi
    number=${name#storage} number=${number#-} name=storage-$((${number:-0} + 1))
    left=$((left - 1))
    shift
  done
}

# vacant FOLDER: succeeds if a BE created it and it holds no tablet (`data/<shard>/<tablet>`, tablet_manager.cpp). An
# unmounted disk lacks the files of a BE, so it never counts as empty.
vacant() {
  [ -e "$1/cluster_id" ] && [ -d "$1/data" ] && [ -z "$(find "$1/data" -mindepth 2 -maxdepth 2 -print -quit 2>&1)" ]
}

# read_only PATH: succeeds if its file system is mounted read-only, which no permission changes
read_only() {
  at=$(df -aP "$1" 2>/dev/null | awk 'NR == 2 { print $6 }')
  options=$(awk -v at="$at" '$2 == at { found = $4 } END { print found }' /proc/mounts)
  case ",$options," in *,ro,*) return 0 ;; *) return 1 ;; esac
}

# --- where the data is: a container may mount other folders than those of cluster.yaml, until a deploy has moved it
[ -z "$inspected" ] || mounted=$line_end$(printf '%s\n' "$inspected" | awk -F '"' '
  BEGIN { name = "-" }
  $2 == "Name" && $4 ~ /^\/starrocks-/ { name = substr($4, 2) }
  $2 == "Source" { source = $4 }
  $2 == "Destination" && $4 ~ /\/(fe\/meta|be\/storage(-[0-9]+)?)$/ { sub(/.*\//, "", $4); print name, $4, source }
')$line_end

is_bare() { [ -z "$(find "$1" -mindepth 1 -maxdepth 1 ! -name lost+found -print -quit 2>/dev/null)" ]; }

# was_brought OLD NEW: succeeds if a person has moved the data into a folder that no container mounts
was_brought() {
  case $mounted in *" $2$line_end"*) return 1 ;; esac
  { [ -s "$2/cluster_id" ] || [ -s "$2/image/VERSION" ]; } && is_bare "$1"
}

# lies SERVICE NAME FOLDER: sets `lies` to where this data is: in the folder that the container mounts, or else in the one
# from which FOLDER gets a copy, as long as that is not whole
copies='' taken='' brought='' former=''
lies() {
  lies=$3 whole=yes
  if [ -r "$3/.starrocks-ha-copy" ]; then
    content "$3/.starrocks-ha-copy"
    copies="${copies}copy $3$line_end$text"
    case $line_end$text in *"${line_end}whole "*) ;; *) whole='' ;; esac
  fi
  case $mounted in
    *"$line_end$1 $2 "*)
      lies=${mounted#*"$line_end$1 $2 "} lies=${lies%%"$line_end"*}
      [ "$lies" = "$3" ] || former=$former$lies$line_end
      if [ "$lies" = "$3" ] || [ -r "$3/.starrocks-ha-copy" ] || is_bare "$3"; then return; fi
      if was_brought "$lies" "$3"; then lies=$3 brought=$brought$3$line_end; else taken=$taken$3$line_end; fi
      ;;
    *) [ -n "$whole" ] || { lies=${text#*from } lies=${lies%%"$line_end"*}; } ;;
  esac
}

ports=' '
images=''
storage=$line_end
while [ $# -gt 0 ]; do
  case $1 in
    fe)
      lies starrocks-fe meta "$2"
      visible "$lies" "$lies/image" "$lies/image/VERSION" "$lies/bdb" "$3" "$3/member" "$3/peers" "$4" "$4/member" "$4/peers"
      look_fe "$lies" "$3" "$4"
      fact fe "$told"
      shift 4
      ;;
    be)
      shift
      visible "$3" "$3/member" "$2" "$2/member"
      look_be "$@"
      fact be "$told"
      left=$4
      shift 4
      while [ "$left" -gt 0 ]; do
        storage=$storage$1$line_end
        left=$((left - 1))
        shift
      done
      ;;
    conf)
      case $files in
        *"$3  ./$2"*) ;;
        *) [ ! -r "$dir/$2" ] || fact text "$2$line_end$(head -c 100000 "$dir/$2")$line_end" ;;
      esac
      [ ! -r "$dir/.held/$2" ] || fact text ".held/$2$line_end$(head -c 100000 "$dir/.held/$2")$line_end"
      shift 3
      ;;
    port)
      ports="$ports$2 "
      shift 2
      ;;
    image)
      images="$images $2"
      shift 2
      ;;
    disk)
      shift
      break
      ;;
    *) exit 64 ;;
  esac
done

# --- storage that the container of a BE mounts but nobody declares any more: it may be left behind if it is empty
told=$(printf '%s' "$mounted" | while read -r _ at one; do
  case $at in storage*) ;; *) continue ;; esac
  case $storage in *"$line_end$one$line_end"*) continue ;; esac
  if [ -n "$one" ] && vacant "$one"; then printf '%s\n' "$one"; fi
done)
[ -z "$told" ] || fact vacant "$told"
[ -z "$copies" ] || fact copies "$copies"
[ -z "$taken" ] || fact taken "$taken"
[ -z "$brought" ] || fact brought "$brought"

# --- images: docker prints them in the order of the question and skips missing ones
told='' ids=''
# shellcheck disable=SC2086 # a reference is a word
[ -z "$usable" ] || [ -z "$images" ] || ids=$(ask image inspect --format '{{.Id}}' $images) || ids=''
for one in $images; do
  id=${ids%%"$line_end"*} ids=${ids#*"$line_end"}
  if [ -n "$usable" ] && [ -z "$id" ]; then id=$(ask image inspect --format '{{.Id}}' "$one"); fi
  told="$told$one $id$line_end"
done
fact images "$told"

# --- disks: path, nearest folder that exists, access; then the table of df, with a line for each
told='' absent=''
for path; do
  existing "$path"
  # The disk is mounted if its folder holds files of a node or of this tool.
  if [ ! -e "$path/cluster_id" ] && [ ! -e "$path/image" ] && [ ! -e "$path/state" ] && unmounted "$path"; then
    absent=$absent$path$line_end
  fi
  if [ -w "$there" ]; then may=writable; elif read_only "$there"; then may=read-only; else may=forbidden; fi
  told=$told$path$line_end$may$line_end
  shift
  set -- "$@" "$there"
done
# df skips a path that it cannot read, which would shift the lines of the others. Without -a, uutils also skips file systems
# that report no size.
table=$(df -aPk "$@" 2>/dev/null) || table=$(echo head; for path; do df -aPk "$path" 2>/dev/null | tail -n 1 | grep . || echo -; done)
fact disks "$told"
fact df "$table"
if [ -n "$former" ]; then
  fact former "$former"
  fact former-df "$(printf '%s' "$former" | while IFS= read -r path; do df -aPk "$path" 2>/dev/null | tail -n 1 | grep . || echo -; done)"
fi
[ -z "$absent" ] || fact unmounted "$absent"

# seek FILE FOLDER MOUNT_POINT: prints FOLDER, each place on that disk that ends as FOLDER does and has FILE, and its owner
seek() {
  rest=$2/
  while [ -n "$rest" ]; do
    rest=${rest#*/} there=${3%/}/$rest there=${there%/}
    if [ -s "$there/$1" ] && [ ! -e "$there/.starrocks-ha-copy" ] && ! { [ -e "$there.retired" ] && vacant "$there"; }; then
      first "$there/starrocks-ha.owner"
      printf '%s\n' "$2" "$there" "${line:--}"
    fi
  done
}

# --- data that a member's folder lacks: it is on another disk if disks have changed places
told=''
[ -z "$sought" ] || told=$(printf '%s\n' "$table" | sed -n 's|.*% *\(/.*\)|\1|p' | sort -u | while read -r at; do
  printf %s "$sought" | while read -r name path; do seek "$name" "$path" "$at"; done
done)
[ -z "$told" ] || fact elsewhere "$told$line_end"

# --- listeners on the wanted ports: address, port, inode, then the processes that hold the sockets. The kernel names them
# before all other sockets, of which a busy machine has thousands.
listeners() {
  awk -v wanted="$ports" '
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
chain='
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
    awk -v wanted="$*" "$chain"'
      BEGIN { split(wanted, list, " "); for (i in list) inode["socket:[" list[i] "]"] = list[i] }
      $2 in inode && !told[$0]++ { split($1, at, "/"); if ((holder = chain(at[3])) != "") printf "%s\n%s", inode[$2], holder }
    '
}

# found_before: sets `text` to the holders of these sockets if this session has found them before. A socket keeps its holder,
# and finding that costs as much as all the rest.
found_before() {
  [ -r "$inside/sockets" ] || return 1
  content "$inside/sockets"
  [ "$text" = "$listening$line_end" ] && content "$inside/holders"
}

# find_holders: sets `text` to the holders of the sockets in `listening`, and `lost` if one of them has none
find_holders() {
  inodes='' field=0 lost=''
  for one in $listening; do
    field=$((field % 3 + 1))
    [ "$field" != 3 ] || inodes="$inodes $one"
  done
  # shellcheck disable=SC2086 # inodes are numbers
  text=$(holders_of $inodes)$line_end
  for one in $inodes; do
    case $line_end$text in *"$line_end$one$line_end"*) ;; *) lost=$one ;; esac
  done
}

while read -r key uid _; do [ "$key" != Uid: ] || break; done </proc/self/status

listening=$(listeners)
if [ -n "$listening" ] && ! found_before; then
  find_holders
  # The holder may have ended meanwhile. A large process even keeps its sockets for seconds after /proc shows none of them.
  # Only root waits for that, because other users never see most holders.
  for pause in 0 1 2; do
    [ -n "$lost" ] || break
    [ "$pause" = 0 ] || [ "$uid" = 0 ] || break
    sleep "$pause"
    listening=$(listeners)
    find_holders
  done
  if [ -n "$inside" ] && [ -z "$lost" ]; then
    { printf '' >"$inside/sockets" && printf %s "$text" >"$inside/holders" && printf '%s\n' "$listening" >"$inside/sockets"; } 2>/dev/null
  fi
fi
fact listening "$listening"
[ -z "$listening" ] || fact holders "$text"

# --- StarRocks that runs outside of this tool's containers
found=$(grep -lE 'com\.starrocks\.StarRocksF[E]|/be/lib/starrocks_b[e]' /proc/[0-9]*/cmdline 2>/dev/null)
[ -z "$found" ] || fact starrocks "$(printf '%s\n' "$found" | awk -F / "$chain"'{ printf "%s", chain($3) }')$line_end"

# --- the id that the kernel gives to each boot, and the reboot that a run has planned
first "$dir/state/reboot"
reboot=$line
first "${BOOT_ID_FILE:-/proc/sys/kernel/random/boot_id}"
fact boot "$line"
[ -z "$reboot" ] || fact reboot "$reboot $line"

fact uid "$uid"
read -r _ memory _ </proc/meminfo
# Whole seconds: the date of uutils prints more digits for %3N than are asked for.
fact machine "$memory$line_end$(date +%s)"
fact end ''
if [ -n "$inside" ]; then
  printf '\nseen\n%s' "$facts"
else
  printf '\nseen '
  printf %s "$facts" | base64 -w 0
  echo
fi
