# Stops the StarRocks nodes at a shutdown, and starts them again when their disks are there. Written by starrocks-ha.
#
#   starrocks-ha-nodes stop | start
#
# Docker does not start a container again that was stopped. So each such node has a note, named by its container's id. The
# first line has the time of the start that the shutdown has ended, and is empty until the node has stopped. The other
# lines are the mount points that the node used.
notes=${STATE_DIRECTORY:-/var/lib/starrocks-ha}/stopped-1
frontends='name=^/?starrocks-fe$'
backends='name=^/?starrocks-(cn|be(-[0-9]+)?)$'
# systemd waits 15 s between tries, so these are five minutes.
tries_for_disks=20

ask_docker() { timeout 60 docker "$@"; }

# sources_of ID: prints the files and folders that the container mounts
sources_of() { ask_docker inspect --format '{{range .Mounts}}{{println .Source}}{{end}}' "$1" | grep '^/'; }

# write_note ID
write_note() {
  {
    echo
    sources_of "$1" | while read -r source; do timeout 5 findmnt -n -o TARGET --target "$source"; done | sort -u
  } >"$notes/$1" && [ -s "$notes/$1" ] && sync "$notes/$1" "$notes"
}

# stop_node ID: a node without a note would stay down, so a full disk leaves it to the end of the shutdown. The time comes
# last, because Docker may restart a node until it is stopped.
stop_node() {
  write_note "$1" && docker stop "$1" &&
    started=$(ask_docker inspect --format '{{.State.StartedAt}}' "$1") && sed -i "1s/.*/$started/" "$notes/$1"
}

# stop_nodes FILTER
stop_nodes() {
  for id in $(ask_docker ps -q --no-trunc --filter "$1"); do stop_node "$id" & done
  wait
}

# was_stopped_by_shutdown ID STARTED: with another time in the note, somebody has started the node since, and has stopped it
was_stopped_by_shutdown() {
  [ -f "$notes/$1" ] && case $(head -n 1 "$notes/$1") in '' | "$2") ;; *) false ;; esac
}

# has_disks ID
has_disks() {
  tail -n +2 "$notes/$1" | while read -r place; do
    timeout 5 mountpoint -q "$place" || { echo "waiting for the disk of $place"; exit 1; }
  done
}

# A disk may be gone for good. The node then starts as Docker would have started it, and checks its data by itself.
has_waited_enough() { [ "$(systemctl show --property NRestarts --value starrocks-ha-start)" -ge "$tries_for_disks" ] 2>/dev/null; }

# has_env_files ID: without them the disk of deploy_dir is missing or new, and Docker would create folders in their place
has_env_files() {
  sources_of "$1" | grep '\.env$' | while read -r file; do
    timeout 5 test -f "$file" || { echo "waiting for $file"; exit 1; }
  done
}

# start_if_due ID: fails while the container still has to wait
start_if_due() {
  state=$(ask_docker inspect --format '{{.State.StartedAt}}{{if .State.Error}} failed{{end}}' "$1") || return 1
  if [ "${state#* }" = failed ]; then
    # Docker tries only once, which fails without the disk of deploy_dir.
    has_env_files "$1" && docker start "$1" || return 1
  elif was_stopped_by_shutdown "$1" "$state"; then
    { has_disks "$1" || has_waited_enough; } && has_env_files "$1" && docker start "$1" || return 1
  fi
  rm -f "$notes/$1"
}

start_nodes() {
  # A person may stop a running node later, and its note must not undo that.
  for id in $(ask_docker ps -q --no-trunc); do rm -f "$notes/$id"; done

  # An adopted node has no label.
  ids=$(ask_docker ps -aq --no-trunc --filter status=exited --filter label=starrocks-ha.cluster &&
    ask_docker ps -aq --no-trunc --filter status=exited --filter "$frontends" --filter "$backends") || return 1
  code=0
  for id in $(printf '%s\n' "$ids" | sort -u); do start_if_due "$id" || code=1; done
  return "$code"
}

case $1 in
  start) start_nodes ;;
  stop)
    # Somebody may also stop or restart the unit while the machine runs on.
    [ "$(systemctl is-system-running)" = stopping ] || exit 0
    # Only the start unit would start the nodes again.
    systemctl is-enabled starrocks-ha-start >/dev/null && mkdir -p "$notes" || exit 0
    # A BE tells the leader that it stops, and the leader may be on this machine.
    stop_nodes "$backends"
    stop_nodes "$frontends"
    ;;
  *) exit 64 ;;
esac
