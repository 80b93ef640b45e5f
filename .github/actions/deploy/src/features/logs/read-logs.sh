# Reads the lines of a period from logs. Changes nothing, and holds no more than a line in memory. POSIX sh.
#
#   read-logs.sh SINCE UNTIL TEXT measure [KIND PLACE] ...
#   read-logs.sh SINCE UNTIL TEXT send KIND PLACE SKIP BYTES
#
# SINCE and UNTIL are seconds since 1970; UNTIL counts only for containers. Unless TEXT is empty, lines must have it.
# KIND is `container`, `log`, or `conf` for a file without times. `measure` also takes `fe`, `be` and `cn` for a log folder.
LC_ALL=C
export LC_ALL
PATH=$PATH:/usr/local/bin:/usr/bin:/bin
since=$1 until=$2 text=$3 task=$4
shift 4

# An FE writes `2026-01-02 03:04:05.678+08:00`, also as the first field of JSON, and its JVM `[2026-01-02T03:04:05.678+0800]`.
# In fe.warn.log, most lines begin with a space (Log4jConfig.java).
# A BE writes `I20260102 03:04:05.678901` or `I0102 …` in its container's time zone, which the line does not name.
times='
function seconds(y, m, d, clock) {
  if (m < 3) { y -= 1; m += 12 }
  d += 365 * y + int(y / 4) - int(y / 100) + int(y / 400) + int((153 * (m - 3) + 2) / 5) - 719469
  return d * 86400 + substr(clock, 1, 2) * 3600 + substr(clock, 4, 2) * 60 + substr(clock, 7, 2)
}
function time_of(line,  t, y) {
  sub(/^( |\[|[{]"@timestamp":")/, "", line)
  if (line ~ /^20[0-9][0-9]-[0-9][0-9]-[0-9][0-9][ T][0-9][0-9]:/) {
    t = seconds(substr(line, 1, 4) + 0, substr(line, 6, 2) + 0, substr(line, 9, 2) + 0, substr(line, 12))
    line = substr(line, 20); sub(/^[.,][0-9]+/, "", line); sub(/:/, "", line)
    if (line ~ /^[+-][0-9][0-9][0-9][0-9]/) return t - (line ~ /^-/ ? -60 : 60) * (substr(line, 2, 2) * 60 + substr(line, 4, 2))
    return line ~ /^Z/ ? t : t - zone
  }
  if (line !~ /^[IWEF][0-9]+ [0-9][0-9]:/) return 0
  if (index(line, " ") == 10) return seconds(substr(line, 2, 4) + 0, substr(line, 6, 2) + 0, substr(line, 8, 2) + 0, substr(line, 11)) - zone
  y = int(written / 31556952) + 1972
  do { t = seconds(--y, substr(line, 2, 2) + 0, substr(line, 4, 2) + 0, substr(line, 7)) } while (t > written + 86400)
  return t - zone
}'

# zone_of FILE WRITTEN: prints by how many seconds the last line is ahead of the last write, if that is a time zone; else 0
zone_of() {
  tail -c 65536 "$1" | awk -v written="$2" "$times"'
    { t = time_of(substr($0, 1, 60)); if (t) last = t }
    END {
      ahead = last - written; whole = 900 * int(ahead / 900 + (ahead < 0 ? -0.5 : 0.5))
      is_zone = whole >= -43200 && whole <= 50400 && ahead - whole > -120 && ahead - whole < 120
      print (is_zone ? whole : 0)
    }'
}

unpack() { case $1 in *.gz) nice gzip -dc "$1" ;; *) cat "$1" ;; esac; }

# lines_of_log FILE: a line without a time, as in a stack, belongs to the line before it
lines_of_log() {
  written=$(date -r "$1" +%s) || return
  [ "$written" -ge "$since" ] || return 0
  # The report of a crash has no times of its own, and may follow a much older line.
  case $since:${1##*/} in 0:* | *.out | *.out.* | *:hs_err*) unpack "$1"; return ;; esac
  # shellcheck disable=SC2016 # for awk
  unpack "$1" | nice awk -v since="$since" -v written="$written" -v zone="$(zone_of "$1" "$written")" "$times"'
    {
      start = substr($0, 1, substr($0, 1, 1) == "{" ? 34 : 20)
      if (start != known) { known = start; t = time_of(substr($0, 1, 60)); if (t) is_old = t < since }
      if (!is_old) print
    }'
}

iso_time() { date -u -d "@$1" +%Y-%m-%dT%H:%M:%SZ; }

# chosen_lines KIND PLACE: ends with a line break. Any text on standard error means that lines are missing.
chosen_lines() {
  case $1 in
    conf) grep -a '' "$2" ;;
    log) lines_of_log "$2" | with_text ;;
    container)
      { timeout 3600 docker logs --since "$(iso_time "$since")" --until "$(iso_time "$until")" "$2" 2>&1 ||
        echo 'docker logs failed' >&2; } | with_text
      ;;
  esac
}

with_text() { if [ -z "$text" ]; then nice grep -a ''; else LC_ALL=C.UTF-8 nice grep -aiF -e "$text"; fi; }

# measure NUMBER KIND PLACE NAME: prints `size NUMBER NAME WRITTEN [ERROR] BYTES`
measure() {
  result=$({ chosen_lines "$2" "$3" | wc -c; } 2>&1 | tail -n 2 | tr '\n' ' ')
  printf 'size %s %s %s %s\n' "$1" "$4" "$(date -r "$3" +%s 2>/dev/null || echo 0)" "$result"
}

# measure_folder NUMBER NODE FOLDER
measure_folder() {
  for file in "$3/$2".* "$3"/jni.* "$3"/hs_err_pid*.log; do
    [ -f "$file" ] || continue
    case ${file##*/} in *[!A-Za-z0-9._-]* | *.hprof) continue ;; esac
    # be.INFO is a link to the newest file beside it.
    case $(readlink "$file") in '' | */*) measure "$1" log "$file" "${file##*/}" ;; esac
  done
}

printf '\nstarrocks-ha logs\n'
if [ "$task" = send ]; then
  chosen_lines "$1" "$2" | tail -c "+$(($3 + 1))" | head -c "$4"
  exit
fi
number=0
while [ $# -gt 0 ]; do
  case $1 in fe | be | cn) measure_folder "$number" "$1" "$2" ;; *) measure "$number" "$1" "$2" - ;; esac
  number=$((number + 1))
  shift 2
done
