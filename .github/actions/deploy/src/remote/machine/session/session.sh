# Runs on a machine while a deploy changes it: takes the lock and runs each operation as its own child, so that a cut
# connection cannot free the lock while `docker compose up` still runs. POSIX sh.
#
#   session.sh NONCE DEPLOY_DIR SILENCE [argument of observe.sh ...]
#
# A request on standard input is a header of 2048 bytes and a payload. The header holds `op argument-bytes
# payload-bytes`, a newline, the arguments, blanks and a full stop. Arguments that do not fit come after it. An argument
# is a line `name=value`, and each item of a list is a line `name+=value`. Values are encoded for printf %b.
#
# An answer is one line: `= NONCE op exit-code` if there is no output, else base64 of a 64-byte
# header (`NONCE op exit-code`, blanks, newline) and the output. A ping gets no answer, and neither do `load`,
# whose payload is observe.sh, and `openRuns`. Starting programs is slow, so the shell does what it can itself.
#
# session.ts puts files.sh, own-paths.sh, definitions.sh and containers.sh in front of this text. They hold a function `do_OP` for each
# operation. Those of the other scripts come with their requests (requests.ts), because some SSH servers accept no command
# above 35000 bytes.
#
# `do_OP` begins with `take_arguments NAME...`, which sets a variable for each argument. requests.ts has the same names. A
# request has at most one list, and its items are the function's "$@".
#
# In those scripts, a function reads only its arguments, its own variables and the constants `dir`, `tmp`, `payload`,
# `line_end`, `login_folder` and `copy_note`. POSIX has no `local`, so a variable either has a name that no caller uses, or
# belongs to a function whose body is in ( ). There, `die` ends only that function, and its caller passes the failure on:
# with `|| exit`, or with `|| die "$value"` if the function prints a value. A test holds the scripts to this.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
login_folder=$PWD
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1
umask 022
line_end='
'

nonce=$1 dir=$2 silence=$3 observe_script=''
shift 3
# A lost connection must not stop an operation that has begun.
trap '' HUP PIPE

# The output goes to $tmp/out, behind room for the header, which is written last: so one program sends both.
clear_answer() { printf '%64s' '' >"$tmp/out"; }

# answer OP EXIT_CODE
answer() {
  if read -r first_line <"$tmp/out" || [ -n "$first_line" ]; then
    printf '%-63s\n' "$nonce $1 $2" 1<>"$tmp/out"
    # A peer that stops reading must not hold the lock. If it is gone, the requests that arrived still run.
    timeout "$silence" base64 -w 999999999 "$tmp/out" || [ $? != 124 ] || exit 1
  else
    # Needs no timeout: the peer has read all earlier answers, so a short line finds room.
    printf '\n= %s %s %s\n' "$nonce" "$1" "$2"
  fi
}

die() {
  printf '%s\n' "$*"
  exit 1
}

{ tmp=$(mktemp -d 2>&1) && clear_answer; } || {
  printf '%-63s\nE_TMP %s\n' "$nonce ready 70" "${tmp:-nothing can be written}" | base64 -w 999999999
  exit 70
}
trap 'rm -rf "$tmp"' EXIT

# lock OWNER: descriptor 9 of this shell and of its later children holds the lock
locked=''
lock() {
  [ -z "$locked" ] || return 0
  # Try in a child first: dash exits if it cannot open a file itself.
  { [ -d "$dir" ] || mkdir -p "$dir"; } && (: >>"$dir/.lock") || return 1
  exec 9>>"$dir/.lock"
  # Wait a second: a run that only observes holds a shared lock for some milliseconds.
  if ! flock -w 1 9; then
    exec 9>&-
    cat "$dir/.lock.owner" 2>/dev/null
    return 75
  fi
  # A plain write is enough: only a run that did not get the lock reads this file.
  if printf '%s\n' "$1" >"$dir/.lock.owner"; then
    locked=yes
    return 0
  fi
  exec 9>&-
  return 1
}

# decode VALUE: sets `word`
decode() {
  word=$1
  case $1 in
    *\\*)
      # The substitution would remove newlines at the end, so a full stop protects them.
      word=$(printf '%b.' "$1")
      word=${word%.}
      ;;
  esac
}

# take_arguments NAME...: sets each of these variables to the request's argument of that name. `eval` sees only the names,
# which are words of our scripts, and never text from the request.
take_arguments() {
  unset "$@"
  while read -r coded; do
    for argument; do
      [ "${coded%%=*}" != "$argument" ] || { decode "${coded#*=}" && eval "$argument=\$word"; }
    done
  done <"$tmp/arguments"
  for argument; do eval ": \"\${$argument?}\""; done
}

# operate OP < nothing: calls its function with the items of the request's list
operate() {
  op=$1
  set --
  while read -r coded; do
    case ${coded%%=*} in *+) decode "${coded#*=}" && set -- "$@" "$word" ;; esac
  done <"$tmp/arguments"
  [ -n "$locked" ] || [ "$op" = logs ] || die 'this session does not hold the lock of the machine'
  # shellcheck disable=SC1090 # An operation that is not here brings its script.
  command -v "do_$op" >/dev/null || . "$payload"
  command -v "do_$op" >/dev/null || die 'unknown operation'
  "do_$op" "$@"
}

# receive BYTES FILE SECONDS: fails if the connection was cut midway, because half a request must not run
receive() {
  if [ "$1" = 0 ]; then : >"$2" && return; fi
  timeout "$3" dd bs="$1" count=1 iflag=fullblock 2>"$tmp/dd" >"$2" || return 1
  read -r blocks _ <"$tmp/dd"
  [ "$blocks" = 1+0 ]
}

# observe_machine ARGUMENT...: runs observe.sh
observe_machine() {
  (
    set -- inside "$tmp" "$@"
    eval "$observe_script"
  ) >>"$tmp/out" 2>&1 </dev/null
}

payload=$tmp/payload
answer ready 0
while :; do
  header=$(timeout "$silence" dd bs=2048 count=1 iflag=fullblock 2>/dev/null) || break
  [ ${#header} -eq 2048 ] || break
  sizes=${header%%"$line_end"*} header=${header#*"$line_end"}
  op=${sizes%% *} sizes=${sizes#* }
  argument_bytes=${sizes%% *} payload_bytes=${sizes##* }
  [ "$op" = ping ] && continue
  [ "$op" = release ] && break
  if [ "$argument_bytes" -lt ${#header} ]; then
    printf "%.${argument_bytes}s" "$header" >"$tmp/arguments" || break
  else
    receive "$argument_bytes" "$tmp/arguments" "$silence" || break
  fi
  receive "$payload_bytes" "$payload" 600 || break
  if [ "$op" = load ]; then observe_script=$(cat "$payload") && continue; fi
  if [ "$op" = openRuns ]; then
    # Each step of a run replaces this record on several machines, so the run does not wait for it.
    [ -z "$locked" ] || put "$dir/state/history/open-runs" <"$payload" >/dev/null 2>&1
    continue
  fi
  clear_answer || break
  case $op in
    observe) observe_machine "$@" ;;
    lock)
      take_arguments owner
      lock "$owner" >>"$tmp/out" 2>&1
      code=$?
      # Saves one exchange: another run may have changed the machine meanwhile.
      if [ "$code" -eq 0 ]; then observe_machine "$@"; fi
      answer "$op" "$code"
      continue
      ;;
    *) (operate "$op") >>"$tmp/out" 2>&1 </dev/null ;;
  esac
  code=$?
  answer "$op" "$code"
done
# The run has ended between the last copy and the start with it.
start_after_failed_move
