#!/bin/sh
# Runs HAProxy with the files beside this script: haproxy.sh FOLDER
#
# When they change, or the name of an FE gets another address, HAProxy reads them again: new connections follow them, and open
# ones go on. FOLDER gets its socket, for `docker exec`.
export CONFIG="${0%/*}"
cd "$1" || exit 1
# Docker stops a container with the signal that its image names: USR1 in the official one. Process 1 gets no signal without a trap.
trap 'exit 0' TERM USR1

# Prints a line with its addresses for each name of an FE that has some now. HAProxy looks names up only when it reads its
# files, and its own `resolvers` know neither /etc/hosts nor search domains.
look_up() {
  awk '$1 == "server" && $2 ~ /^[^:]*[A-Za-z][^:]*$/ && !seen[$2]++ { print $2 }' "$CONFIG/haproxy.cfg" | {
    while read -r name; do
      found=$(timeout 4 getent ahosts "$name" | awk '{ print $1 }' | sort -u | tr '\n' ' ') &&
        [ -n "$found" ] && echo "$name $found" &
    done
    wait
  }
}

# A name that has no address for the moment is no reason to read the files again: HAProxy would forget the last one.
has_moved() { look_up | grep -qvxF "$addresses"; }

addresses=$(look_up)
haproxy -W -db -f "$CONFIG/haproxy.cfg" &
proxy=$! is_leaving=''

# Where other proxies take the new connections, open ones may finish their work here, until Docker ends them. A single proxy must
# be back as soon as possible.
leave() {
  is_leaving=yes
  if [ -s "$CONFIG/others" ]; then kill -USR1 "$proxy"; else kill -TERM "$proxy"; fi
}
trap leave TERM USR1

content() { cat "$CONFIG/haproxy.cfg" "$CONFIG/leaders.lua" | cksum; }

known=$(content) seconds=0
while kill -0 "$proxy" 2>/dev/null; do
  sleep 1 &
  wait $!
  # HAProxy ignores the signal while it starts or reloads.
  [ -z "$is_leaving" ] || { leave 2>/dev/null; continue; }
  now=$(content) seconds=$(((seconds + 1) % 10))
  [ "$now" != "$known" ] || { [ "$seconds" = 0 ] && has_moved; } || continue
  known=$now addresses=$(look_up)
  if haproxy -c -q -f "$CONFIG/haproxy.cfg"; then
    # A deploy brings new files right before it stops the container. With them, HAProxy would take new connections again.
    [ -n "$is_leaving" ] || kill -USR2 "$proxy"
  else
    echo 'HAProxy goes on with its old configuration, because haproxy.cfg is wrong.' >&2
  fi
done
wait "$proxy"
