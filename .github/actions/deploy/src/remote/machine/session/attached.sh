# Runs a command for a person who reads along.
#
#   attached.sh tied COMMAND
#   attached.sh free COMMAND MARK
#
# A tied command gets no input, and ends with this script's input. A free one reads that input, and goes on without a
# connection: it may be an upgrade of packages. Before it starts, MARK and its process group appear as a line of output.
exec 3<&0 </dev/null
command -v setsid >/dev/null 2>&1 || setsid() { exec "$@"; }
# A group of its own, so that nothing of it stays behind.
if [ "$1" = free ]; then
  # shellcheck disable=SC2016 # for the inner shell
  setsid sh -c 'echo "$1$$"; exec "${SHELL:-sh}" -c "$2"' sh "$3" "$2" <&3 3<&- &
else
  setsid "${SHELL:-sh}" -c "$2" 3<&- &
fi
command=$!
# This shell would tell that the command was ended.
exec 2>/dev/null
if [ "$1" = tied ]; then
  {
    while read -r _; do :; done <&3
    kill -- "-$command" || kill "$command"
  } >/dev/null &
  # shellcheck disable=SC2064 # the process that has just started
  trap "kill $!" EXIT
fi
wait "$command"
