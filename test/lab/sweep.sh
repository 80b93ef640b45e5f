#!/bin/bash
# sweep.sh LAB_ROOT: removes the labs whose owner has ended. Needs flock on LAB_ROOT, because a new lab has no owner yet.
set -eu

# A process needs its number and its start time as identity, because numbers are used again. One that is ending has none.
identity() {
  local stat fields exiting=4
  { read -r stat <"/proc/$1/stat"; } 2>/dev/null || return 0
  # The name of a process may contain blanks and brackets, so read the fields after the last bracket.
  read -r -a fields <<<"${stat##*) }"
  ((fields[6] & exiting)) || echo "$1 ${fields[19]}"
}

for lab in "$1"/srlab*; do
  [[ -d $lab ]] || continue
  # Its owner may be removing it at this moment.
  pid='' started=''
  { read -r pid started <"$lab/owner" || true; } 2>/dev/null
  if [[ -z $pid || "$pid $started" != "$(identity "$pid")" ]]; then bash "$(dirname "$0")/remove.sh" "$lab"; fi
done
