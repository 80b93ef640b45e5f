# Keeps the packet filter of the StarRocks nodes on this machine. Written by starrocks-ha, as are the rules beside it.
#
#   filter.sh load       gives the rules to the kernel: as one table of nftables, or else as one chain of iptables
#   filter.sh enable     lets systemd do that before Docker starts, and after each reload of the machine's own firewall
#   filter.sh list       prints `intact` if both still hold, or `bypassed` if an earlier rule lets callers pass. Then it prints
#                        `refused|seen|latest ADDRESS PORT` for the callers it remembers, the latest first, and `full` for a full list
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
lists=${MACHINE_ROOT:-}/proc/net/xt_recent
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

# --- iptables. The file `iptables` says that it is in use. A question to iptables itself would load its modules.

# The kernel shows the lists of callers for as long as it has our chain, also one from a saved ruleset.
caller_lists() { (cd "$lists" 2>/dev/null && printf '%s\n' *) | grep -Ex 'starrocks-(refused|seen)-[0-9]+'; }

has_iptables_chain() { caller_lists >/dev/null; }

iptables_programs() { if [ -e /proc/net/if_inet6 ]; then echo iptables ip6tables; else echo iptables; fi; }

# jumps_of PROGRAM: prints the lines that delete our jumps
jumps_of() { "$1" -w -S INPUT | sed -n "s/^-A \(INPUT -j $chain\)\$/-D \1/p"; }

# For systemd, firewalld has started or reloaded before it deletes all chains. It answers only after that.
await_firewalld() {
  has_program firewall-cmd && has_systemd && systemctl is-active --quiet firewalld || return 0
  timeout 30 firewall-cmd --state >/dev/null 2>&1 || :
}

# The jump comes first, because an earlier rule may accept the packet.
load_iptables() {
  await_firewalld
  for program in $(iptables_programs); do
    { printf '*filter\n:%s - [0:0]\n' "$chain" && cat "$here/rules.$program" && jumps_of "$program" &&
      printf '%s\n' "-I INPUT 1 -j $chain" COMMIT; } | "$program-restore" -w --noflush || return 1
  done
}

unload_iptables() {
  [ -e "$here/iptables" ] || has_iptables_chain || return 0
  for program in $(iptables_programs); do
    { printf '*filter\n:%s - [0:0]\n' "$chain" && jumps_of "$program" && printf '%s\n' "-X $chain" COMMIT; } |
      "$program-restore" -w --noflush || return 1
  done
  rm -f "$here/iptables"
}

# Prints our chain and our jump.
list_iptables() {
  for program in $(iptables_programs); do "$program" -w -S "$chain" && jumps_of "$program"; done
}

# Succeeds if a rule before our jump may accept a packet to one of our ports, itself or in a chain that it jumps to.
is_bypassed() {
  for program in $(iptables_programs); do
    "$program" -w -S 2>/dev/null | awk -v ours="$chain" '
      function value(rule, option) {
        if (index(rule, " ! " option " ") || !match(rule, " " option " [^ ]+")) return ""
        return substr(rule, RSTART + length(option) + 2, RLENGTH - length(option) - 2)
      }
      function is_for_others(rule,    port) {
        port = value(rule, "--dport")
        return value(rule, "-i") == "lo" || value(rule, "-p") !~ /^(tcp|6|all|0)?$/ || (port ~ /^[0-9]+$/ && !(port in ports))
      }
      function accepts(rule,    target, n) {
        if (is_for_others(rule)) return 0
        target = value(rule, "-j") value(rule, "-g")
        if (target ~ /^(ACCEPT|NFQUEUE|QUEUE)$/) return 1
        if (visited[target]++) return 0
        for (n = 1; n <= count[target]; n++) if (accepts(rules[target, n])) return 1
        return 0
      }
      $1 == "-A" { gsub(/"([^"\\]|\\.)*"/, "text"); rules[$2, ++count[$2]] = $0; if ($2 == ours) ports[value($0, "--dport")] }
      END {
        for (i = 1; i <= count["INPUT"]; i++) {
          rule = rules["INPUT", i]
          if (rule == "-A INPUT -j " ours) exit !passes
          # A packet that leaves INPUT early meets its policy.
          if (accepts(rule) || (!is_for_others(rule) && rule ~ / -j RETURN| -g /)) passes = 1
        }
        exit 1
      }' && return 0
  done
  return 1
}

# --- both

list_kernel() { if [ -e "$here/iptables" ]; then list_iptables; else nft -nn list table "$table"; fi 2>/dev/null; }

# checksum_of LISTING: leaves out the sets, whose callers come and go
checksum_of() { printf '%s\n' "$1" | sed '/^[[:space:]]*set .*{$/,/^[[:space:]]*}$/d' | sha256sum; }

# Both print `RANK KIND ADDRESS PORT`, where a later caller has a higher rank, and `0 full` for each full list.
rank_iptables_callers() {
  names=$(caller_lists) || return 0
  # shellcheck disable=SC2086
  (cd "$lists" && awk -v size="$(cat /sys/module/xt_recent/parameters/ip_list_tot 2>/dev/null || echo 100)" '
    { name = FILENAME; sub(/.*starrocks-/, "", name); split(name, part, "-"); print $5, part[1], substr($1, 5), part[2] }
    FNR == size { print 0, "full" }' $names)
}

# rank_nftables_callers LISTING
rank_nftables_callers() {
  printf '%s\n' "$1" | awk '
    function part(time, unit) { return match(time, "[0-9]+" unit) ? substr(time, RSTART, RLENGTH) + 0 : 0 }
    function seconds(time) {
      sub(/[0-9]+ms/, "", time)
      return ((part(time, "d") * 24 + part(time, "h")) * 60 + part(time, "m")) * 60 + part(time, "s")
    }
    $1 == "set" { kind = $2; sub(/[46]$/, "", kind); count = 0 }
    $1 == "size" { size = $2 + 0 }
    $1 == "timeout" { timeout = seconds($2) }
    $1 == "chain" { exit }
    {
      for (i = 2; i < NF; i++) {
        if ($i == "." && $(i + 1) ~ /^[0-9]/) caller = $(i - 1) " " ($(i + 1) + 0)
        if ($i != "expires") continue
        print seconds($(i + 1)) - timeout, kind, caller
        if (++count == size) print 0, "full"
      }
    }'
}

# print_callers LISTING
print_callers() {
  if [ -e "$here/iptables" ]; then rank_iptables_callers; else rank_nftables_callers "$1"; fi | sort -rn | sed 's/^[^ ]* //'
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

# A saved ruleset can bring back the rules of the other program, which refuse each later machine.
has_second_filter() {
  if [ -e "$here/iptables" ]; then nft list table "$table" >/dev/null 2>&1; else has_iptables_chain; fi
}

list_filter() {
  listing=$(list_kernel)
  if [ -e "$here/iptables" ] && is_bypassed; then
    echo bypassed
  elif [ "$(checksum_of "$listing")" = "$(cat "$here/loaded" 2>/dev/null)" ] && ! has_second_filter; then
    if ! has_systemd || has_units; then echo intact; fi
  fi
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
