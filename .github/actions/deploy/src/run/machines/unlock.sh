# Shows who holds the lock of one machine. With `free`, ends only what a dead run has left behind. POSIX sh; needs
# coreutils, find, grep, util-linux.
#
#   unlock.sh DEPLOY_DIR look|free
#
# Prints lines after `starrocks-ha unlock`: `state free|alive|left|freed|stuck`, `owner JSON`, `process PID NAME`.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
# GNU find fails in a folder that it cannot open again, as root cannot open a home folder on NFS.
cd / || exit 1

lock=$1/.lock

printf '\nstarrocks-ha unlock\n'
is_free() { [ ! -e "$lock" ] || flock -n -s "$lock" true; }
if is_free; then
  echo 'state free'
  exit 0
fi
printf 'owner %s\n' "$(head -n 1 "$1/.lock.owner" 2>/dev/null)"

holders() { find -L /proc/[0-9]*/fd -maxdepth 1 -samefile "$lock" 2>/dev/null | sed 's|^/proc/\([0-9]*\)/.*|\1|' | sort -u; }

# connected PID: succeeds if it runs under a login. After a lost connection, the first process adopts what the login had
# started. In doubt it succeeds: nothing that may belong to a living run is ended.
connected() {
  above=$1
  while [ "$above" -gt 1 ]; do
    case $(cat "/proc/$above/comm" 2>/dev/null) in
      sh | dash | bash | ash | ksh | zsh | busybox | sudo | timeout) ;;
      systemd) return 1 ;;
      *) return 0 ;;
    esac
    above=$(sed -n 's/^PPid:[[:space:]]*//p' "/proc/$above/status" 2>/dev/null)
    [ -n "$above" ] || return 0
  done
  return 1
}

# The shell of a session talks to a runner, or ends by itself after a minute of silence. But it neither listens nor ends
# while an operation hangs; that operation has /dev/null as standard input.
alive='' pids=''
for pid in $(holders); do
  name=$(cat "/proc/$pid/comm" 2>/dev/null)
  # It has ended meanwhile: any program that looks at a lock also opens it, such as `find`.
  [ -n "$name" ] || continue
  pids="$pids $pid"
  printf 'process %s %s\n' "$pid" "$(printf '%s' "$name" | tr -cd '[:alnum:]_.:-')"
  if grep -q 'session\.sh NONCE' "/proc/$pid/cmdline" 2>/dev/null; then
    [ "$(readlink "/proc/$pid/fd/0" 2>/dev/null)" = /dev/null ] || ! connected "$pid" || alive=yes
  fi
done
if [ -n "$alive" ]; then
  echo 'state alive'
  exit 0
fi
if [ -z "$pids" ]; then
  # The holder has ended just now, or this user may not see it.
  if is_free; then echo 'state free'; else echo 'state stuck'; fi
  exit 0
fi
if [ "$2" != free ]; then
  echo 'state left'
  exit 0
fi
# shellcheck disable=SC2086 # numbers only
kill -TERM $pids 2>/dev/null
for _ in 1 2 3 4 5 6 7 8 9 10; do
  if is_free; then
    echo 'state freed'
    exit 0
  fi
  sleep 0.5
done
echo 'state stuck'
