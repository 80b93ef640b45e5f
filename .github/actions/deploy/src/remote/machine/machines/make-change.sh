# Makes one change on a machine, as root. POSIX sh; needs coreutils and sed.
#
#   make-change.sh setting FILE NAME VALUE | write FILE LINE… | add FILE LINE… | run PROGRAM ARGUMENT…
#
# Prints the end of what the programs say, and ends with their exit code.
# Tests set CHANGE_PATH, and change no machine but their own.
PATH=${CHANGE_PATH:-$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin}
# No package may ask questions, and none may restart other services.
LC_ALL=C DEBIAN_FRONTEND=noninteractive NEEDRESTART_SUSPEND=1 NEEDRESTART_MODE=l
export PATH LC_ALL DEBIAN_FRONTEND NEEDRESTART_SUSPEND NEEDRESTART_MODE
# Nobody may read what a program prints after a lost connection, but a package must not stay half installed.
trap '' HUP PIPE
# Root may be unable to open the home folder, which breaks the scripts of some packages.
cd / || exit 1

setting() { # FILE NAME VALUE
  others=$(sed "/^$2 *=/d" "$1" 2>/dev/null)
  printf '%s\n' ${others:+"$others"} "$2 = $3" | tee "$1" &&
    printf '%s\n' "$3" | tee "/proc/sys/$(printf %s "$2" | tr . /)"
}

change() {
  kind=$1 target=$2
  shift
  case $kind in
    setting) setting "$@" ;;
    write)
      shift
      # apt and systemd ignore a file with this ending.
      [ ! -s "$target" ] || [ "$(cat "$target")" = "$(printf '%s\n' "$@")" ] || cp -p "$target" "$target.$(date +%s).bak" || return 1
      printf '%s\n' "$@" | tee "$target"
      ;;
    add)
      shift
      # The empty word ends a last line that has no line break.
      [ -z "$(tail -c 1 "$target" 2>/dev/null)" ] || set -- '' "$@"
      printf '%s\n' "$@" | tee -a "$target"
      ;;
    run)
      # A new machine often updates itself in its first minutes.
      [ "$target" != apt-get ] || { shift && set -- apt-get -o DPkg::Lock::Timeout=600 -o Dpkg::Options::=--force-confold "$@"; }
      "$@"
      ;;
    *) exit 64 ;;
  esac
}

log=$(mktemp) || exit 1
change "$@" </dev/null >"$log" 2>&1 &
wait $!
code=$?
tail -c 2000 "$log"
rm -f "$log"
exit "$code"
