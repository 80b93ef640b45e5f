# Tells the proxy of this machine which writes to delay, in the file that delay-writes.lua describes. Without WHAT, it ends the delay.
#
#   delay-writes.sh DEPLOY_DIR SECONDS [WHAT [TABLE...]]
cd "$1/conf/haproxy" || exit 1
[ $# -gt 2 ] || exec rm -f delay
grep -q delay-writes.lua haproxy.cfg || {
  echo 'it has the files of an earlier version until the next deploy' >&2
  exit 1
}

first_line="$(($(date +%s) + $2)) $3"
shift 3
umask 022
printf '%s\n' "$first_line" "$@" >delay.starrocks-ha-new && mv -f delay.starrocks-ha-new delay
