# The operation of a session that changes the packet filter. session.sh has the rest of the script, and its conventions.

# writeFilter: an empty record removes the filter. The files move into place only when the kernel has taken their rules, so a
# boot never finds rules that do not load.
do_writeFilter() {
  take_arguments folder script record nftables iptables iptables_six
  folder=${MACHINE_ROOT:-}$folder
  if [ -z "$record" ]; then
    { write "$folder/filter.sh" "$script" && sh "$folder/filter.sh" remove; } || die "the packet filter in $folder cannot be removed"
    exit 0
  fi

  trial=$folder/new
  { rm -rf "$trial" && write "$trial/filter.sh" "$script" && write "$trial/record.json" "$record" &&
    write "$trial/rules.nft" "$nftables" && write "$trial/rules.iptables" "$iptables" &&
    write "$trial/rules.ip6tables" "$iptables_six"; } || die "$folder cannot be written"
  [ ! -e "$folder/iptables" ] || cp "$folder/iptables" "$trial/"

  sh "$trial/filter.sh" load || { rm -rf "$trial" && die 'E_FIREWALL the kernel has not taken the rules'; }
  [ -e "$trial/iptables" ] || rm -f "$folder/iptables"
  { sync "$trial"/* && mv -f "$trial"/* "$folder/" && rmdir "$trial" && sync "$folder"; } || die "$folder cannot be written"
  sh "$folder/filter.sh" enable || die 'E_FIREWALL systemd would not load the rules at a boot'
}
