#!/usr/bin/env bash
# The part of curl that scripts and health checks use: one GET, with curl's exit codes. Each simulated machine runs it
# several times a second, and a Node program would use most of this machine's time.
url='' fail='' silent='' show='' output='' limit='' noproxy=''
given=("$@")
while (($# > 0)); do
  case $1 in
    --fail) fail=yes ;;
    --silent) silent=yes ;;
    --show-error) show=yes ;;
    -m | --max-time | --connect-timeout) limit=$2 && shift ;;
    -o | --output) output=$2 && shift ;;
    -K) url=stdin && shift ;;
    --noproxy) noproxy=$2 && shift ;;
    -[!-]*)
      case $1 in *f*) fail=yes ;; esac
      case $1 in *s*) silent=yes ;; esac
      case $1 in *S*) show=yes ;; esac
      ;;
    *) url=$1 ;;
  esac
  shift
done

die() { # CODE MESSAGE
  if [[ -z $silent || -n $show ]]; then echo "curl: ($1) $2" >&2; fi
  exit "$1"
}

[[ -n $url ]] || die 2 'no URL specified!'
# A proxy cannot reach a cluster's own addresses.
if [[ -n ${http_proxy:-} && $noproxy != '*' ]]; then die 56 'Proxy CONNECT aborted'; fi

if [[ -n $limit && -z ${CURL_IS_LIMITED:-} ]]; then
  CURL_IS_LIMITED=yes timeout "$limit" "$BASH" "$0" "${given[@]}"
  code=$?
  ((code != 124)) || die 28 "Operation timed out after ${limit}000 milliseconds"
  exit $code
fi

if [[ $url == stdin ]]; then IFS='"' read -r _ url _; fi
url=${url#http://}
at=${url%%/*}
host=${at%:*} port=80
[[ $at != *:* ]] || port=${at##*:}
if [[ $host == \[*\] ]]; then
  host=${host:1:-1}
elif [[ $host == *:* ]]; then
  die 3 'URL rejected: Port number was not a decimal number between 0 and 65535'
fi
# As in localhost.ts.
if [[ $host == localhost ]]; then
  case ${STARROCKS_LOCALHOST:-} in
    '') host=127.0.0.1 ;;
    *.*) host=$STARROCKS_LOCALHOST ;;
    *) host=${HOST_IP:-127.0.0.1} ;;
  esac
fi
# The name servers that bash asks know no machine of a sandbox.
if [[ ! $host =~ ^[0-9.]+$|: ]]; then read -r address _ < <(getent ahostsv4 "$host") && host=$address; fi
if ! { exec 3<>"/dev/tcp/$host/$port"; } 2>/dev/null; then
  [[ $host =~ ^[0-9.]+$|: ]] || getent hosts "$host" >/dev/null || die 6 "Could not resolve host: $host"
  die 7 "Failed to connect to $host port $port: Couldn't connect to server"
fi
path=${url#"$at"}
printf 'GET %s HTTP/1.0\r\nHost: %s\r\n\r\n' "${path:-/}" "$at" >&3
read -r _ status _ <&3 || die 52 'Empty reply from server'
while read -r line <&3 && [[ $line != $'\r' ]]; do :; done
if [[ -n $fail ]] && ((status >= 400)); then die 22 "The requested URL returned error: $status"; fi
IFS= read -r -d '' body <&3
if [[ -n $output ]]; then exec >"$output"; fi
printf '%s' "$body"
