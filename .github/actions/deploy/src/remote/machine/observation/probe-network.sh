# The questions of a probe that go to other machines. probe.sh has the rest of the script, and its conventions.
# A RESULT is `open`, `refused`, `unreachable`, `timeout` or `unknown`.

# ask_network QUESTION...: prints a line for each question that needs the network: its subject, then the answer
# All are asked at once. One after the other, a machine that is cut off would exceed the time limit of the probe.
# Each line is short, so a pipe never cuts it.
ask_network() {
  words_left=$#
  while [ "$words_left" -gt 0 ]; do
    case $1 in
      tcp) set -- "$@" "$2" "$3" ;;
      registry) (printf 'registry %s %s\n' "$2" "$(reach_registry "$2")") & ;;
      machine) (printf 'reverse %s %s\n' "$2" "$(try_reverse_lookup "$2")") & ;;
    esac
    case $1 in container | registry) words=2 ;; tcp | log) words=3 ;; file | period) words=4 ;; machine) words=7 ;; *) words=1 ;; esac
    shift "$words"
    words_left=$((words_left - words))
  done
  [ $# -eq 0 ] || reach_ports "$@"
  wait
}

# answer_about SUBJECT LINES: prints the rest of the first line that begins with the subject
answer_about() {
  set -- "$line_end$1 " "$line_end$2"
  set -- "${2#*"$1"}"
  printf '%s\n' "${1%%"$line_end"*}"
}

# reach_ports {HOST PORT}...: prints lines `tcp HOST PORT RESULT`, in which an answer comes before a `timeout` of its port
# Within 2 s, the kernel may send as few as two packets to a port, and a bad network loses both. So each silent port is
# tried three times more, at once.
reach_ports() {
  lookups=$(look_up_names "$@")
  first_round=$(try_ports "$lookups" "$@")
  silent_ports=$(printf '%s\n' "$first_round" | sed -n 's/^tcp \(.*\) timeout$/\1/p')
  # shellcheck disable=SC2086 # hosts and ports are words
  [ -z "$silent_ports" ] || try_ports "$lookups" $silent_ports $silent_ports $silent_ports | grep -v ' timeout$'
  printf '%s\n' "$first_round"
}

# look_up_names {HOST PORT}...: prints ` NAME=ADDRESS ` for each name, and ` NAME= ` if it has no address
# Names are looked up before their ports are tried, because a slow name server is no firewall.
look_up_names() {
  has_program getent || return 0
  for host_name in $(printf '%s\n' "$@" | grep '^[^:]*[A-Za-z][^:]*$' | sort -u); do
    printf ' %s=%s ' "$host_name" "$(timeout 4 getent ahosts "$host_name" | awk '{ print $1; exit }')" &
  done
  wait
}

# try_ports LOOKUPS {HOST PORT}...: tries each once, and prints `tcp HOST PORT RESULT`
try_ports() {
  addresses_by_name=$1 ports_left=$(($# / 2))
  shift
  while [ "$ports_left" -gt 0 ]; do
    target=$1
    case $addresses_by_name in *" $1="*) target=${addresses_by_name#*" $1="} target=${target%% *} ;; esac
    set -- "$@" "$1" "$2" "$target"
    shift 2
    ports_left=$((ports_left - 1))
  done
  print_results "$(connect_by_bash "$@")" "$@"
}

# connect_by_bash {HOST PORT ADDRESS}...: prints `HOST PORT MESSAGE` for each that answers within 2 s, then `done`
# One process tries them all, to spare machines with many neighbours. Each try has a process group, so none stays behind.
connect_by_bash() {
  # --norc: with a socket as standard input bash expects a remote login and reads that file, which may take minutes.
  # shellcheck disable=SC2016 # for bash
  timeout 10 bash --norc --noprofile -c '
    set -m
    while [ $# -gt 0 ]; do
      { message=$({ exec 3<>"/dev/tcp/$3/$2"; } 2>&1) && message=": open"; echo "$1 $2 ${message##*: }"; } &
      tries="$tries $!" groups="$groups -$!"
      shift 3
    done
    { sleep 2; kill -- $groups; } >/dev/null &
    wait $tries
    kill -- -$!
    echo done' bash "$@" 2>/dev/null
}

# print_results MESSAGES_OF_BASH {HOST PORT ADDRESS}...: prints `tcp HOST PORT RESULT` for each
print_results() {
  messages=$line_end$1
  shift
  while [ $# -gt 0 ]; do
    # The usual answers come first: cutting a line out of a long text takes a shell far longer than matching it.
    case $messages in
      *"$line_end$1 $2 open"*) result=open ;;
      *"$line_end$1 $2 Connection refused"*) result=refused ;;
      *"$line_end$1 $2 No route"*) result=unreachable ;;
      *"$line_end$1 $2 "*) result=$(result_of 1 "$(answer_about "$1 $2" "$messages")") ;;
      *"${line_end}done") result=timeout ;;
      *) result=unknown ;;
    esac
    if [ "$result" = unknown ]; then connect_without_bash "$1" "$2" "$3" & else echo "tcp $1 $2 $result"; fi
    shift 3
  done
  wait
}

# result_of EXIT_CODE MESSAGE: prints the RESULT of a program that has tried to connect
result_of() {
  case $1:$2 in
    0:*) echo open ;;
    124:* | *'imed out'*) echo timeout ;;
    *refused*) echo refused ;;
    *[Uu]nreachable* | *'No route'*) echo unreachable ;;
    *) echo unknown ;;
  esac
}

# connect_without_bash HOST PORT ADDRESS: for a machine whose bash is missing, or was built without network redirections
connect_without_bash() (
  result=unknown
  for program in nc curl; do
    if [ -n "$3" ] && [ "$result" = unknown ] && has_program "$program"; then result=$("connect_by_$program" "$3" "$2"); fi
  done
  echo "tcp $1 $2 $result"
)

# connect_by_nc ADDRESS PORT: prints a RESULT
connect_by_nc() {
  message=$(timeout 2 nc -z -v -w 2 "$1" "$2" 2>&1)
  result_of $? "$message"
}

# connect_by_curl ADDRESS PORT: prints a RESULT. A connection is enough: a port that speaks no HTTP is open too.
connect_by_curl() {
  case $1 in *:*) set -- "[$1]" "$2" ;; esac
  message=$(timeout 4 curl -sS --noproxy '*' --connect-timeout 2 -m 3 -o /dev/null -w 'after=%{time_connect}' "http://$1:$2/" 2>&1)
  case $message in *after=0.000000* | *after=0 | *after=0.000) result_of 1 "$message" ;; *after=*) echo open ;; *) echo unknown ;; esac
}

# reach_registry IMAGE: prints a RESULT. With a proxy or a mirror it is unknown, because Docker takes another way than this shell.
reach_registry() {
  host_and_port=$(registry_of "$1")
  detours=$(ask_docker info --format '{{.HTTPSProxy}}{{range .RegistryConfig.Mirrors}}{{.}}{{end}}')
  if [ -z "$host_and_port" ] || [ -n "$detours" ]; then
    echo unknown
  else
    reach_ports "${host_and_port% *}" "${host_and_port#* }" | sed -n '1s/.* //p'
  fi
}

# registry_of IMAGE: prints `HOST PORT` by Docker's rule: the part before the first slash, if it looks like a host
registry_of() {
  registry=''
  case $1 in */*) registry=${1%%/*} ;; esac
  case $registry in
    *.* | *:* | localhost) ;;
    *) registry=$(ask_docker info --format '{{.IndexServerAddress}}' | sed -n 's|^https\{0,1\}://\([A-Za-z0-9.:-]*\).*|\1|p') ;;
  esac
  # An IPv6 address is in brackets.
  case $registry in
    '') ;;
    *\]) printf '%s 443\n' "$registry" ;;
    *:*) printf '%s %s\n' "${registry%:*}" "${registry##*:}" ;;
    *) printf '%s 443\n' "$registry" ;;
  esac | tr -d '[]'
}

# try_reverse_lookup ADDRESS: BDB looks up its own address in reverse, so a silent name server delays an FE for minutes
try_reverse_lookup() {
  timeout 4 getent hosts "$1" >/dev/null 2>&1
  case $? in 124) echo hangs ;; 127) echo '?' ;; *) echo answers ;; esac
}
