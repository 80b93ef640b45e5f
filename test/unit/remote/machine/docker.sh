#!/bin/sh
# A docker that does what files under $FAKE say, and writes down what it was asked.
{ for word; do printf '%s|' "$word"; done; echo; } >>"$FAKE/calls"
[ ! -e "$FAKE/said" ] || { cat "$FAKE/said" >&2; exit 1; }
echo 'WARNING: a warning that is no answer' >&2
box=$FAKE/box
if [ "$1" = --config ]; then
  cat "$2/config.json" >"$FAKE/login"
  shift 2
fi
case $1 in
  --version) cat "$FAKE/version" 2>/dev/null || echo 'Docker version 28.5.2, build ecc6942' ;;
  version) echo 28.5.2 ;;
  info) cat "$FAKE/info" 2>/dev/null ;;
  context) echo "${DOCKER_HOST:-unix:///var/run/docker.sock}" ;;
  ps)
    # Docker 29 measures each container for these formats, and fails if a file vanishes meanwhile.
    case $* in *'json .}}'* | *.Size* | *--size* | *'--format json'*) echo 'snapshotter.Usage failed' >&2; exit 1 ;; esac
    [ ! -e "$FAKE/ps" ] || cat "$FAKE/ps"
    ;;
  inspect)
    [ "$2" = --format ] || { cat "$FAKE/inspect"; exit; }
    [ ! -e "$FAKE/image/$4" ] || { echo 'template: :1:8: map has no entry for key "State"' >&2; exit 1; }
    [ -d "$box/$4" ] || { echo "Error: No such object: $4" >&2; exit 1; }
    case $3 in
      *StartedAt*) cat "$box/$4/started" ;;
      *Running*) cat "$box/$4/running" ;;
      *StartedAt*) cat "$box/$4/started" 2>/dev/null || echo 2026-01-01T00:00:00Z ;;
      *digest*) printf '%s %s\n' "$(cat "$box/$4/id" 2>/dev/null || echo "id-of-$4")" "$(cat "$box/$4/digest" 2>/dev/null || echo '<no value>')" ;;
      *Id*) cat "$box/$4/id" 2>/dev/null || echo "id-of-$4" ;;
      *Mounts*) cat "$box/$4/mounts" ;;
    esac
    ;;
  exec)
    # An FE that was asked to end does so, unless a test says otherwise.
    if [ "$3" = sh ]; then exit "$(cat "$FAKE/ends" 2>/dev/null || echo 0)"; fi
    cat "$FAKE/exec"
    ;;
  image)
    case $4 in *Env*) cat "$FAKE/image-env" 2>/dev/null; exit ;; esac
    [ -e "$FAKE/pulled" ] || exit 1
    code=0
    if [ "$3" = --format ]; then shift 4; else shift 2; fi
    for one; do if grep -qxs "$one" "$FAKE/not-pulled"; then code=1; else echo "sha256:$one"; fi; done
    exit "$code"
    ;;
  # Only of a container that has the folder; the real one puts a path into the folder of another one, too.
  cp) cp -R "$box/${2%%:*}${2#*:}" "$3" ;;
  pull) [ ! -e "$FAKE/no-pull" ] || { cat "$FAKE/no-pull" >&2; exit 1; } ;;
  stop)
    # A container that does not hear the first signal.
    if [ -e "$FAKE/deaf" ]; then timeout 20 sh -c 'until grep -q "^kill|--signal|TERM|" "$FAKE/calls"; do sleep 0.1; done' || exit 1; fi
    echo false >"$box/$2/running"
    # A tablet that comes at the last moment.
    [ ! -e "$FAKE/comes" ] || mkdir -p "$(cat "$FAKE/comes")"
    ;;
  start | restart)
    echo true >"$box/$2/running"
    date +%s.%N >"$box/$2/started"
    ;;
  update)
    [ ! -e "$FAKE/no-update" ] || { cat "$FAKE/no-update" >&2; exit 1; }
    ;;
  top) cat "$FAKE/top" ;;
  rm) rm -r "$box/$2" ;;
  logs) echo "out of $4"; echo "err of $4 tells $SECRET" >&2 ;;
  compose)
    [ ! -e "$FAKE/no-compose" ] || { echo "docker: 'compose' is not a docker command." >&2; exit 1; }
    [ "$2" != version ] || { cat "$FAKE/compose-version" 2>/dev/null || echo 2.40.0; exit; }
    # What Compose makes of the files: a test writes it beside them.
    case "$*" in *' config') cat "${5%/.env}/config"; exit ;; esac
    export -p >"$FAKE/variables"
    for service; do :; done
    # Held until the test lets go of it.
    if [ -p "$FAKE/hold" ]; then read -r _ <"$FAKE/hold"; fi
    [ ! -e "$FAKE/no-up" ] || { cat "$FAKE/no-up" >&2; exit 1; }
    mkdir -p "$box/$service"
    echo true >"$box/$service/running"
    cp "$FAKE/next" "$box/$service/digest"
    : >"$box/$service/mounts"
    ;;
esac
