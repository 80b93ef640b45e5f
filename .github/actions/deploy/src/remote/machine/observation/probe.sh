# Looks for signs of known problems on one machine, and changes nothing. POSIX sh; any program may be missing, and
# everything that can hang has a limit.
#
#   probe.sh [container NAME] [log NAME LINES] [file NAME PATH LINES] [tcp ADDRESS PORT] [registry IMAGE]
#            [period NAME SINCE UNTIL] [machine ADDRESS DEPLOY_DIR FACTS HOST_NAMES NODE_FOLDERS FILLED_FOLDERS] ...
#
# Prints lines from `begin` to `end`, one for each question and in that order: `tcp` and `registry` as one word, the
# others in base64, so that no log can forge an answer.
#
# probe.ts puts probe-network.sh and probe-facts.sh in front of this text, and `fact_of` with the commands of conditions/.
# A function reads only its arguments, its own variables and the constants `machine_root`, `docker_seconds`, `line_end`
# and `has_docker`.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1
exec </dev/null
# Tests set it, and play a machine below that folder.
machine_root=${MACHINE_ROOT:-}
docker_seconds=${DOCKER_SECONDS:-5}
line_end='
'

has_program() { command -v "$1" >/dev/null 2>&1; }
ask_docker() { [ -n "$has_docker" ] && timeout "$docker_seconds" docker "$@" 2>/dev/null; }

# put_answer KIND < text: the end of a log matters most, and the limit protects the memory of the runner
put_answer() { printf '\n%s %s\n' "$1" "$(tail -c 200000 | base64 -w 0)"; }

# container_state NAME
container_state() {
  ask_docker inspect --type container --format \
    '{{.State.Status}} {{.State.ExitCode}} {{.State.OOMKilled}} {{.RestartCount}} {{.State.Error}}' "$1"
}

# container_log SECONDS OPTION... NAME
container_log() {
  seconds=$1
  shift
  [ -z "$has_docker" ] || timeout "$seconds" docker logs "$@" 2>&1
}

# end_of_file PATH LINES: reads only a regular file, because a pipe or a device may never end
end_of_file() {
  [ -f "$1" ] || return 0
  if [ -r "$1" ]; then timeout 5 tail -n "$2" "$1" 2>/dev/null; else echo 'this user may not read it'; fi
}

# put_best_result HOST PORT NETWORK_ANSWERS: a port has timed out only if none of its tries has had an answer
put_best_result() {
  for best in open refused unreachable unknown timeout; do
    case $3 in *"tcp $1 $2 $best"*) break ;; esac
  done
  printf '\ntcp %s\n' "$best"
}

# print_fact NAME VALUE: keeps only the first line, so that no value can add another fact
print_fact() { printf '%s %s\n' "$1" "${2%%"$line_end"*}"; }

# machine_facts ADDRESS DEPLOY_DIR FACTS HOST_NAMES NODE_FOLDERS FILLED_FOLDERS NETWORK_ANSWERS
machine_facts() {
  print_fact system "$(distribution)"
  print_fact zone "$(date +%z)"
  print_fact now "$(date +%s)"
  for fact in $3; do print_fact "$fact" "$(fact_of "$fact" "$1" "$2" "$4" "$5" "$6" "$7")"; done
}

# A daemon that hangs is asked only once: each further question would wait as long again.
has_docker=''
if has_program docker && timeout "$docker_seconds" docker version >/dev/null 2>&1; then has_docker=yes; fi
network_answers=$(ask_network "$@")

echo starrocks-ha | put_answer begin
while [ $# -gt 0 ]; do
  case $1 in
    container) container_state "$2" | put_answer container; shift 2 ;;
    log) container_log 5 --tail "$3" "$2" | put_answer log; shift 3 ;;
    period) container_log 10 --since "$3" --until "$4" "$2" | put_answer period; shift 4 ;;
    file) end_of_file "$3" "$4" | put_answer file; shift 4 ;;
    tcp) put_best_result "$2" "$3" "$network_answers"; shift 3 ;;
    registry) printf '\nregistry %s\n' "$(answer_about "registry $2" "$network_answers")"; shift 2 ;;
    machine) machine_facts "$2" "$3" "$4" "$5" "$6" "$7" "$network_answers" | put_answer machine; shift 7 ;;
    *) exit 64 ;;
  esac
done
echo ok | put_answer end
