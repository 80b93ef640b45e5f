#!/bin/sh
# Runs keepalived, which gives ADDRESS to one of the machines whose HAProxy works: keepalived.sh FOLDER ADDRESS
#
# It follows the file `settings` beside this script. FOLDER gets the file `state`, which a deploy reads: the address, and
# `ready` while this machine has it or could take it. The file stays only if the address may have stayed too.
# Needs keepalived, getent, and the programs of BusyBox.
PATH=$PATH:/usr/local/sbin:/usr/sbin:/sbin
settings=${0%/*}/settings note=$1/state address=$2
# Docker hands the proxy of the machine to every container.
unset http_proxy HTTP_PROXY
# In memory, and empty at each start: neither a full disk nor an old pid file may keep keepalived from its work.
cd /run || exit 1
mkdir peers && mkfifo changes || exit 1

setting() { sed -n "s/^$1 //p" "$settings"; }

addresses_of() {
  case $1 in
    *:*) echo "$1" ;;
    *[!0-9.]*) timeout 4 getent ahostsv4 "$1" | awk '$1 !~ /^127[.]/ && !seen[$1]++ { print $1 }' ;;
    *) echo "$1" ;;
  esac
}

# alone ADDRESS: prints the prefix length of a network that has no other address
alone() { case $1 in *:*) echo 128 ;; *) echo 32 ;; esac; }

# Other clusters of the network may have the same one. It must lie between 1 and 255.
router_id() { case $address in *:*) echo $((0x${address##*:} % 255 + 1)) ;; *) echo "${address##*.}" ;; esac; }

# carriers ADDRESS: prints `INTERFACE PREFIX_LENGTH` for each interface of this machine that has it
carriers() { ip -o address show | awk -v wanted="$1" '{ split($4, at, "/") } at[1] == wanted { print $2, at[2] }'; }

# Prints the interface of the narrowest network of this machine that contains the virtual IP; nothing if there is none.
interface_of_network() {
  case $address in *:*) family=-6 ;; *) family=-4 ;; esac
  ip "$family" route show match "$address" | awk -v preferred="$interface" '
    $2 != "dev" || split($1, range, "/") != 2 { next }
    { rank = 2 * range[2] + ($3 == preferred) }
    rank > best + 0 { best = rank; found = $3 }
    END { print found }'
}

# A keepalived that is killed leaves its address on the machine. That may be an earlier one than ADDRESS.
release() {
  left=$address
  [ ! -s "$note" ] || read -r left _ <"$note"
  carriers "$left" | while read -r device length; do
    [ "$length" != "$(alone "$left")" ] || ip address del "$left/$length" dev "$device"
  done
  rm -f "$note"
}

# A machine that no longer hears the holder takes the address too. So a peer stays one for a day after it has left the
# settings, or after its name was last found.
find_peers() {
  for other in $(setting others); do
    for one in $(addresses_of "$other"); do touch "peers/$one"; done
  done
  find peers -type f -mmin +1440 -exec rm {} +
  ls peers
}

# Sets `own` with its `interface`, `peers`, and `clients_interface` for the virtual IP. Fails, and says why, if keepalived cannot
# work here or would do harm.
look_around() {
  interface=''
  for own in $(addresses_of "$(setting own)"); do
    interface=$(carriers "$own" | awk '{ print $1; exit }')
    [ -z "$interface" ] || break
  done
  peers=$(find_peers)
  # An interface that is down has no routes, and must still be the one. Without any, a router may bring the address to `own`.
  network_interface=$(interface_of_network)
  last_network_interface=${network_interface:-$last_network_interface}
  clients_interface=${last_network_interface:-$interface}
  if [ -z "$interface" ]; then
    echo "No interface of this machine has the address of $(setting own)."
  elif [ -z "$peers" ]; then
    echo "This machine knows no address of $(setting others)."
  elif [ "$own" = "$address" ] || [ -e "peers/$address" ] || carriers "$address" | grep -qv " $(alone "$address")\$"; then
    # keepalived would take it away from that machine.
    echo "$address belongs to a machine of the cluster. Write a free address into clients.address."
  else
    return 0
  fi
  return 1
}

# Adverts go only to the peers, so other clusters and routers in the network never see the router id. With an address
# alone in its network, the machine never begins a connection from the moving address.
configuration() {
  cat <<END
global_defs {
  vrrp_notify_fifo /run/changes
  vrrp_garp_master_refresh 10
}
track_file haproxy {
  file /run/haproxy-fails
  weight 0
}
vrrp_instance clients {
  state BACKUP
  nopreempt
  priority $(setting priority)
  virtual_router_id $(router_id)
  advert_int 1
  interface $interface
  unicast_src_ip $own
  unicast_peer {
$peers
  }
  virtual_ipaddress {
    $address/$(alone "$address") dev $clients_interface
  }
  track_file {
    haproxy
  }
}
END
}

# replace FILE TEXT: readers see the old text or the new one
replace() { [ "$(cat "$1" 2>/dev/null)" = "$2" ] || { echo "$2" >"$1.new" && mv "$1.new" "$1"; }; }

watch_keepalived() {
  while read -r _ _ state _; do replace vrrp-state "$state"; done <>changes
}

# One failure moves nothing. A backup is ready only after 4 s: if it hears no holder, it takes the address after 3 s.
watch_haproxy() {
  failures=2 rounds=0 told=''
  while sleep 0.2; do
    if timeout 2 wget -q -O /dev/null "$(setting health)" 2>/dev/null; then failures=0; else failures=$((failures + 1)); fi
    read -r state <vrrp-state
    if [ "$state" = BACKUP ]; then rounds=$((rounds + 1)); else rounds=0; fi
    fails=$((failures >= 2)) now=waits
    if [ "$fails" = 0 ] && { [ "$state" = MASTER ] || [ "$rounds" -ge 20 ]; }; then now=ready; fi
    [ "$fails $now" != "$told" ] || continue
    told="$fails $now"
    replace haproxy-fails "$fails"
    replace "$note" "$address $now"
  done
}

nap() {
  sleep "$1" &
  wait $!
}

# Prints the kernel's numbers of both interfaces, and fails if one is missing. An interface has another number after it was
# deleted and made anew.
interface_numbers() {
  for device in "$interface" "$clients_interface"; do
    ip -o link show dev "$device" 2>/dev/null | grep -o '^[0-9][0-9]*' || return
  done
}

start() {
  numbers=$(interface_numbers)
  configuration >keepalived.conf
  echo 1 >haproxy-fails
  echo INIT >vrrp-state
  replace "$note" "$address waits"
  keepalived --vrrp --dont-fork --log-console --no-syslog --use-file /run/keepalived.conf --pid /run/keepalived.pid --vrrp_pid /run/vrrp.pid &
  daemon=$!
  watch_haproxy &
  watcher=$!
}

stop() {
  kill "$watcher" "$daemon" 2>/dev/null
  wait "$watcher" "$daemon" 2>/dev/null
  release
}

is_made_anew() { present=$(interface_numbers) && [ "$present" != "$numbers" ]; }

daemon='' watcher='' last_network_interface=''
leave() {
  trap '' TERM
  [ -z "$daemon" ] || stop
  exit "$1"
}
trap 'leave 0' TERM

[ ! -e "$note" ] || release
known=$(cat "$settings")
until look_around; do nap 5; done
watch_keepalived &
start

# Names may get other addresses, so it looks again now and then.
seconds=0
while kill -0 "$daemon" 2>/dev/null; do
  nap 1
  seconds=$((seconds + 1))
  [ "$seconds" -ge 30 ] || [ "$(cat "$settings")" != "$known" ] || is_made_anew || continue
  seconds=0 known=$(cat "$settings")
  look_around || continue
  if is_made_anew; then
    # A restart of the network does that to a bond or a VLAN. keepalived 2.2 never takes the address on the new interface.
    echo 'An interface is new: keepalived starts again.'
    stop
    start
  elif [ "$(configuration)" != "$(cat keepalived.conf)" ]; then
    replace keepalived.conf "$(configuration)"
    kill -HUP "$daemon"
  fi
done
leave 1
