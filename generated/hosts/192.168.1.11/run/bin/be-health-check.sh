#!/usr/bin/env bash
# Reports the BE as healthy if it answers on its own HTTP port. Only the leader's rows show whether it is registered.
set -euo pipefail

env_file=${STARROCKS_ROOT:-/opt/starrocks}/run/starrocks-be.env
port=$(sed -n 's/^BE_HTTP_PORT=\([0-9]\{1,5\}\)\r\{0,1\}$/\1/p' "$env_file" | head -n 1)
[[ -n $port ]] || {
  echo "BE_HTTP_PORT is missing in $env_file"
  exit 1
}
# A BE that asks for a login answers too. No machine has one.
said=$(curl --noproxy '*' -f -s -S -m 8 "http://localhost:$port/api/health" 2>&1) && code=0 || code=$?
echo "$said"
[[ $said == *'error: 401'* ]] || exit "$code"
