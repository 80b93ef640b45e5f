# Counts the queries whose fragment has failed on a BE or compute node. Changes nothing. POSIX sh.
#
#   failed-queries.sh LOG_FOLDER be|cn STARTED FIRST_DAY
#
# STARTED is the start of the process in seconds since 1970. Each process begins new files, so older ones are not its own.
# Lines before FIRST_DAY, such as 20260102, do not count. Releases that write no year have all their lines counted.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/bin:/usr/bin:/bin
node=$2 started=$3 first_day=$4

written() { date -r "$1" +%s 2>/dev/null || echo 0; }

cd "$1" || exit 1
# A node that logs only to its console must not seem to be without failures.
[ "$(written "$node.INFO")" -ge "$started" ] || exit 1
# Nor must a node whose sys_log_level hides warnings.
grep -aq '^[IW][0-9]' "$node.INFO" || exit 1

set --
for file in "$node".WARNING*; do
  if [ -L "$file" ] || [ "$(written "$file")" -le "$started" ]; then continue; fi
  [ -r "$file" ] || exit 1
  set -- "$@" "$file"
done

# The words are those of pipeline_driver_executor.cpp. A fragment is cancelled if its query has failed elsewhere.
# shellcheck disable=SC2016 # for awk
for file; do tail -c 100000000 "$file"; done | nice grep -aF '[Driver] Process error' | awk -v first_day="$first_day" '
  /status=Cancelled/ || (index($0, " ") == 10 && substr($0, 2, 8) + 0 < first_day + 0) { next }
  match($0, /query_id=[^,]*/) && !seen[substr($0, RSTART, RLENGTH)]++ { count++ }
  END { printf "\nfailed-queries %d\n", count }'
