# Prints when things have happened on this machine, one line each. Changes nothing. POSIX sh.
#
#   traces.sh FE_LOG_FOLDER SECONDS [FILE...]
#
# FE_LOG_FOLDER is empty without an FE. Of a value that somebody has set, only a number or a truth leaves the machine.
LC_ALL=C
export LC_ALL
folder=$1 seconds=$2
shift 2

# search LOG TEXT...: prints the lines with one of the texts and the 20 before each, from the newest file to the oldest, until the time is up
search() {
  # shellcheck disable=SC2016 # for the inner shell
  timeout "$seconds" nice sh -c '
    cd "$1" && [ -f "$2" ] || exit 1
    for file in $(ls -t "$2"*); do
      [ -r "$file" ] || exit 1
      case $file in *.gz) gzip -dc "$file" || printf "\n%s\n" "$5" ;; *) cat "$file" ;; esac |
        grep --line-buffered -B 20 -aiF -e "$3" -e "$4" -e "$5"
    done
    exit 0' sh "$folder" "$1" "$2" "${3:-$2}" "unread $1" 2>/dev/null || printf '\nunread %s\n' "$1"
}

# join_statements < audit log: a comment keeps its line breaks there (LogUtil.removeLineSeparator). This writes them as `\n`.
join_statements() {
  awk '{ printf "%s%s", (is_open && $0 !~ /^(20[0-9][0-9]-|unread )/ ? "\\n" : "\n"), $0 }
    /[|]Stmt=/ { is_open = 1 }
    /[|]Digest=|^unread / { is_open = 0 }
    END { print "" }'
}

printf '\nuptime %s\n' "$(cat /proc/uptime /proc/1/stat 2>/dev/null | tr '\n' ' ')"
printf 'now %s\n' "$(date +%s)"
for file; do
  written=$(date -r "$file" +%s 2>/dev/null) && printf 'written %s %s\n' "$written" "$file"
done
[ -n "$folder" ] || exit 0

# The lines come from GlobalStateMgr.transferToLeader, ConfigBase.setMutableConfig and AuditLogBuilder.
time='^([0-9-]{10}) ([0-9:.]+(Z|[+-][0-9:]{5}))'
plain='-?[0-9.]+|true|false'
# Clients put comments in front of a statement.
gap='([[:space:]]|\\[nrt]|\/\*([^*]|\*+[^*\/])*\*+\/|(--|#)([^\\]|\\[^n])*\\n)'
{
  search fe.log 'leader finished to replay journal' 'set config '
  search fe.audit.log global | join_statements
} | sed -nE "
  /^unread [a-z.]+\$/p
  s/$time INFO .*\] leader finished to replay journal.*/leader \1T\2/p
  s/$time INFO .*\] set config ([A-Za-z0-9_]+) to ($plain)\$/config \1T\2 \4 \5/p
  s/$time INFO .*\] set config ([A-Za-z0-9_]+) to .*/config \1T\2 \4/p
  /\|State=OK\|(.*\|)?Stmt=/!d
  s/\|Stmt=$gap*set$gap*(global$gap+|@@global\.)/\n/I
  s/^([^\n]*)\|User=([^|\n]*)[^\n]*\n/\1\n\2\n/
  s/$time .*\n(.*)\n\`?([a-z0-9_]+)\`? *:?= *($plain)[ ;]*\|.*/variable \1T\2 \5 \6 \4/Ip
  s/$time .*\n(.*)\n\`?([a-z0-9_]+).*/variable \1T\2 \5 - \4/Ip
" | sort -r -k 2 | awk '$1 == "leader" || $1 == "unread" || ++count[$1, $3] <= 10'
