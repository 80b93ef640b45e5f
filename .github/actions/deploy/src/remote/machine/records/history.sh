# Prints the records of the last runs that changed this machine, one base64 line each. POSIX sh.
#
#   history.sh DEPLOY_DIR
LC_ALL=C
export LC_ALL

printf '\nstarrocks-ha history\n'
# Each kind of task has a folder: see task-record.sh.
for file in "$1"/state/history/*.json "$1"/state/history/*/*.json; do
  if [ -r "$file" ]; then head -c 1000000 "$file" | base64 -w 0 && echo; fi
done
echo end
