# Stops the StarRocks nodes at a shutdown, and starts them again when their disks are there. Written by starrocks-ha.
#
#   starrocks-ha-nodes stop | start
#
# Docker does not start a container again that was stopped. So each such node has a note, named by its container's id: the
# time of its last start, and then the mount points that it used.
notes=${STATE_DIRECTORY:-/var/lib/starrocks-ha}/stopped-1
frontends='name=^/?starrocks-fe$'
backends='name=^/?starrocks-(cn|be(-[0-9]+)?)$'

ask_docker() { timeout 60 docker "$@"; }

# write_note ID
write_note() {
  facts=$(ask_docker inspect --format '{{println .State.StartedAt}}{{range .Mounts}}{{println .Source}}{{end}}' "$1") || return 1
  printf '%s\n' "$facts" | {
    read -r started && printf '%s\n' "$started" || exit 1
    while read -r source; do timeout 5 findmnt -n -o TARGET --target "$source"; done | sort -u
  } >"$notes/$1" && sync "$notes/$1" "$notes"
}

# stop_nodes FILTER: a node without a note would stay down, so a full disk leaves it to the end of the shutdown
stop_nodes() {
  for id in $(ask_docker ps -q --no-trunc --filter "$1"); do
    { write_note "$id" && docker stop "$id"; } &
  done
  wait
}

# has_disks NOTE
has_disks() {
  tail -n +2 "$1" | while read -r place; do
    mountpoint -q "$place" || { echo "waiting for the disk of $place"; exit 1; }
  done
}

# start_if_due ID: fails while the container still has to wait
start_if_due() {
  state=$(ask_docker inspect --format '{{.State.StartedAt}}{{if .State.Error}} failed{{end}}' "$1") || return 1
  # With another time in the note, somebody has started the node since, and has stopped it.
  if grep -qsxF "${state% *}" "$notes/$1"; then
    has_disks "$notes/$1" && docker start "$1" && rm "$notes/$1"
  else
    rm -f "$notes/$1"
    # After a power cut, Docker tries only once, which fails without the disk of deploy_dir.
    case $state in *failed) docker start "$1" ;; esac
  fi
}

start_nodes() {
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
    [ "$(systemctl is-system-running)" = stopping ] && mkdir -p "$notes" || exit 0
    # A BE tells the leader that it stops, and the leader may be on this machine.
    stop_nodes "$backends"
    stop_nodes "$frontends"
    ;;
  *) exit 64 ;;
esac
