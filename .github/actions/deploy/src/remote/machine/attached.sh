# Runs a command for a person who reads along.
#
#   attached.sh tied|free COMMAND
#
# The line `stop` on standard input ends the command. Without a connection, a tied command ends too, and a free one goes
# on: it may be an upgrade of packages.
exec 3<&0 </dev/null
command -v setsid >/dev/null 2>&1 || setsid() { "$@"; }
# A group of its own, so that nothing of it stays behind.
setsid "${SHELL:-sh}" -c "$2" 3<&- &
command=$!
# This shell would tell that the command was ended.
exec 2>/dev/null
{
  said=''
  while [ "$said" != stop ]; do IFS= read -r said <&3 || { [ "$1" = tied ] && break; exit; }; done
  kill -- "-$command" || kill "$command"
} >/dev/null &
reader=$!
wait "$command"
code=$?
kill "$reader"
exit "$code"
