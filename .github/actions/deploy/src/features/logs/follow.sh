# Prints the log of a container, and of each one that takes its place, until it is stopped.
#
#   follow.sh NAME --tail LINES | --since TIME
name=$1 from=$2 value=$3
while :; do
  docker logs --follow --timestamps "$from" "$value" "$name" 2>&1
  # The reader leaves out what he has seen of this second.
  from=--since value=$(date -u +%Y-%m-%dT%H:%M:%SZ)
  sleep 1
done
