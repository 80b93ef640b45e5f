# Keeps the packet filter of the StarRocks nodes on this machine. Written by starrocks-ha, as are the rules beside it.
#
#   filter.sh load       gives the rules to the kernel: as one table of nftables, or else as one chain of iptables
#   filter.sh enable     lets systemd do that before Docker starts, and after each reload of the machine's own firewall
#   filter.sh list       prints `intact` if both still hold, and `refused|seen ADDRESS PORT` for the callers it remembers
#   filter.sh remove     undoes all of it, and opens the ports
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
here=${0%/*}
table='inet starrocks_ha'
chain=STARROCKS-HA
unit=starrocks-ha-firewall.service
reload_unit=starrocks-ha-firewall-reload.service
# Tests set MACHINE_ROOT, and play a machine below that folder.
units=${MACHINE_ROOT:-}/etc/systemd/system
firewalls='nftables.service firewalld.service ufw.service netfilter-persistent.service iptables.service ip6tables.service'

# This unit ends at once, so that each start of Docker or of a firewall runs it again.
unit_text="[Unit]
Description=Close the ports of the StarRocks nodes to outsiders
Before=docker.service
After=$firewalls
Wants=$reload_unit
StartLimitIntervalSec=0
[Service]
Type=oneshot
ExecStart=/bin/sh $here/filter.sh load
[Install]
WantedBy=multi-user.target docker.service $firewalls"

# systemd passes a reload on only to a unit that stays active.
reload_unit_text="[Unit]
Description=Close the ports of the StarRocks nodes after a reload of the firewall
After=$firewalls
ReloadPropagatedFrom=$firewalls
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/bin/true
ExecReload=/bin/sh $here/filter.sh load"

has_program() { command -v "$1" >/dev/null 2>&1; }
has_systemd() { [ -d "${MACHINE_ROOT:-}/run/systemd/system" ]; }

# --- nftables. Each call of nft is one transaction, so the ports are never open in between.

# replace_table flush|delete
replace_table() { { printf 'table %s\n%s table %s\n' "$table" "$1" "$table" && cat "$here/rules.nft"; } | nft -f -; }

has_foreign_chain() { nft list table "$table" | grep '^[[:space:]]*chain ' | grep -qv 'chain input '; }

# A flush keeps the remembered callers, but also a chain that somebody has added. It fails for a changed set or chain.
load_nftables() {
  has_program nft && { { ! has_foreign_chain && replace_table flush; } 2>/dev/null || replace_table delete; }
}

unload_nftables() { ! has_program nft || nft delete table "$table" 2>/dev/null || :; }

# --- iptables. Only the file `iptables` says that it is in use, because a question to it would load its modules.

iptables_programs() { if [ -e /proc/net/if_inet6 ]; then echo iptables ip6tables; else echo iptables; fi; }

# jumps_of PROGRAM: prints the lines that delete our jumps
jumps_of() { "$1" -w -S INPUT | sed -n "s/^-A \(INPUT -j $chain\)\$/-D \1/p"; }

# The jump comes first, because an earlier rule may accept the packet.
load_iptables() {
  for program in $(iptables_programs); do
    { printf '*filter\n:%s - [0:0]\n' "$chain" && cat "$here/rules.$program" && jumps_of "$program" &&
      printf '%s\n' "-I INPUT 1 -j $chain" COMMIT; } | "$program-restore" -w --noflush || return 1
  done
}

unload_iptables() {
  [ -e "$here/iptables" ] || return 0
  for program in $(iptables_programs); do
    { printf '*filter\n:%s - [0:0]\n' "$chain" && jumps_of "$program" && printf '%s\n' "-X $chain" COMMIT; } |
      "$program-restore" -w --noflush || return 1
  done
  rm "$here/iptables"
}

# Prints our chain, our jump, and each rule before it that accepts packets.
list_iptables() {
  for program in $(iptables_programs); do
    "$program" -w -S "$chain" && "$program" -w -S INPUT | sed -n "/^-A.*-j \(ACCEPT\|ufw\)/p; /-j $chain\$/{p;q}"
  done
}

# --- both

list_kernel() { if [ -e "$here/iptables" ]; then list_iptables; else nft -nn list table "$table"; fi 2>/dev/null; }

# checksum_of LISTING: leaves out the sets, whose callers come and go
checksum_of() { printf '%s\n' "$1" | sed '/^[[:space:]]*set .*{$/,/^[[:space:]]*}$/d' | sha256sum; }

# print_callers LISTING
print_callers() {
  if [ -e "$here/iptables" ]; then
    grep -Hso '^src=[^ ]*' /proc/net/xt_recent/starrocks-* | sed 's/.*starrocks-\([a-z]*\)-\([0-9]*\):src=\(.*\)/\1 \3 \2/'
  else
    printf '%s\n' "$1" | awk '
      $1 == "set" { kind = $2; sub(/[46]$/, "", kind) }
      $1 == "chain" { exit }
      { for (i = 2; i < NF; i++) if ($i == "." && $(i + 1) ~ /^[0-9]/) print kind, $(i - 1), $(i + 1) + 0 }'
  fi
}

load_filter() {
  if load_nftables; then
    unload_iptables
  else
    load_iptables || return 1
    [ -e "$here/iptables" ] || touch "$here/iptables"
    unload_nftables
  fi

  # A full disk must not fail a boot. The filter then only counts as changed.
  loaded=$(checksum_of "$(list_kernel)")
  [ "$loaded" = "$(cat "$here/loaded" 2>/dev/null)" ] || printf '%s\n' "$loaded" >"$here/loaded" || :
}

has_units() {
  [ -e "$units/docker.service.wants/$unit" ] && [ "$(cat "$units/$unit" "$units/$reload_unit")" = "$unit_text
$reload_unit_text" ]
} 2>/dev/null

# A masked unit is a link, which must go first.
install_units() {
  rm -f "$units/$unit" "$units/$reload_unit" &&
    printf '%s\n' "$unit_text" >"$units/$unit" && printf '%s\n' "$reload_unit_text" >"$units/$reload_unit" &&
    systemctl daemon-reload && systemctl --quiet enable "$unit"
}

enable_filter() {
  has_systemd || return 0
  { has_units || install_units; } && systemctl start --job-mode=ignore-dependencies "$reload_unit"
}

list_filter() {
  listing=$(list_kernel)
  if [ "$(checksum_of "$listing")" = "$(cat "$here/loaded" 2>/dev/null)" ] && { ! has_systemd || has_units; }; then echo intact; fi
  print_callers "$listing"
}

# The files go last, so that the next run finishes a removal that was cut off.
remove_filter() {
  if [ -e "$units/$unit" ]; then
    systemctl stop "$reload_unit"
    systemctl --quiet disable "$unit" && rm -f "$units/$reload_unit" "$units/$unit" && systemctl daemon-reload || return 1
  fi
  unload_iptables && unload_nftables || return 1
  rm -f "$here"/rules.* "$here/loaded" "$here/record.json" "$here/filter.sh"
  rmdir "$here" "${here%/*}" 2>/dev/null || :
}

case ${1-} in
  load | enable | list | remove) "$1_filter" ;;
  *) exit 64 ;;
esac
