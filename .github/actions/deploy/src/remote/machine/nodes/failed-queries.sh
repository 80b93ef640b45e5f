# Counts the queries whose fragment has failed on a BE or compute node. Changes nothing. POSIX sh.
#
#   failed-queries.sh LOG_FOLDER be|cn CONTAINER START SINCE
#
# START is that of the process, in seconds since 1970. SINCE is not before it: a process appends to the files of the last one.
# Releases that write no year have all their lines counted.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/bin:/usr/bin:/bin
node=$2 container=$3 start=$4 since=$5

written() { date -r "$1" +%s 2>/dev/null || echo 0; }

cd "$1" || exit 1
# A node that logs only to its console must not seem to be without failures. The file may be older than SINCE, because glog
# holds its lines back for 30 s.
[ "$(written "$node.INFO")" -ge "$start" ] || exit 1
# Nor must a node whose sys_log_level hides warnings.
grep -aq '^[IW][0-9]' "$node.INFO" || exit 1

# The log has the container's local time.
first=$(docker exec "$container" date -d "@$since" '+%Y%m%d %H:%M:%S') || exit 1

set --
for file in "$node".WARNING*; do
  if [ -L "$file" ] || [ "$(written "$file")" -le "$since" ]; then continue; fi
  [ -r "$file" ] || exit 1
  set -- "$@" "$file"
done

# The words are those of pipeline_driver_executor.cpp. A fragment is cancelled if its query has failed elsewhere.
# shellcheck disable=SC2016 # for awk
for file; do tail -c 100000000 "$file"; done | nice grep -aF '[Driver] Process error' | awk -v first="$first" '
  /status=Cancelled/ || (index($0, " ") == 10 && substr($0, 2, 17) < first) { next }
  match($0, /query_id=[^,]*/) && !seen[substr($0, RSTART, RLENGTH)]++ { count++ }
  END { printf "\nfailed-queries %d\n", count }'
