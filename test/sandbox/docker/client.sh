#!/bin/bash
# The `docker` of the sandbox: passes its arguments to the sandbox's engine and prints the answer. A run calls it
# hundreds of times, so it starts no other program.
LC_ALL=C
if ! { exec 3<>"/dev/tcp/$SANDBOX_DOCKER"; } 2>/dev/null; then
  echo 'Cannot connect to the Docker daemon at unix:///var/run/docker.sock. Is the docker daemon running?' >&2
  exit 1
fi
# The input of `exec -i` travels as an argument, so it must be text.
if [ "$1 $2" = 'exec -i' ]; then
  IFS= read -r -d '' text
  set -- exec -i "$text" "${@:3}"
fi
printf '%s\0' "$#" "$PWD" "$@" >&3
read -r code errors output <&3
# Only -N reads more than a byte at a time.
read -r -N "${errors:-0}" text <&3 && printf %s "$text" >&2
if [ "$output" = endless ]; then exec cat <&3; fi
read -r -N "${output:-0}" text <&3 && printf %s "$text"
exit "${code:-1}"
