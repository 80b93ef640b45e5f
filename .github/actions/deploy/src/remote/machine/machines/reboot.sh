# Operations of a session before and during a reboot. Each request brings them along: see session.sh.

do_planReboot() {
  command -v systemctl || command -v reboot || die 'neither systemctl nor reboot is there'
  boot=$(boot_id) || die "$boot"
  write "$dir/state/reboot" "due $boot" || die "$dir/state/reboot cannot be written"
}

# inhibitors: prints who forbids a shutdown; systemd before 242 writes four lines about each
inhibitors() {
  command -v systemd-inhibit >/dev/null || return 0
  COLUMNS=500 timeout 20 systemd-inhibit --list 2>/dev/null | awk '
    /^ *Who: / { who = $0 }
    /^ *What: / { what = $0 }
    /^ *Mode: block$/ { if (what ~ /shutdown/) print who; next }
    $NF == "block" && /[ :]shutdown[ :]/
  '
}

do_awaitInhibitors() {
  seconds_left=${INHIBITOR_SECONDS:-600}
  while found=$(inhibitors) && [ -n "$found" ]; do
    [ "$seconds_left" -gt 0 ] || die "E_INHIBITED $found"
    sleep 2
    seconds_left=$((seconds_left - 2))
  done
}

# runCommand: a process that the command leaves running must not hold the lock
do_runCommand() {
  take_arguments command seconds
  # A person's command may name files in the login's folder.
  # shellcheck disable=SC2154
  cd "$login_folder" 2>/dev/null || :
  timeout "$seconds" sh -c "$command" >"$tmp/printed" 2>&1 9>&-
  code=$?
  tail -n 100 "$tmp/printed"
  [ "$code" != 124 ] || echo "It did not end within $seconds s."
  exit "$code"
}

# reboot SERVICE...: answers only if the machine does not go down. Then the services, which were stopped for this, start again.
do_reboot() {
  boot=$(boot_id) || die "$boot"
  read -r reboot_note <"$dir/state/reboot" || reboot_note=''
  [ "$reboot_note" = "due $boot" ] || die 'E_SWAP it has rebooted already'
  if command -v systemctl >/dev/null; then systemctl reboot; else reboot; fi &&
    # If the shutdown ends this wait, it ends this shell too.
    { sleep "${REBOOT_SECONDS:-300}" || sleep 60; }
  for service in "$@"; do docker start "$service"; done
  die 'the machine did not go down'
}
