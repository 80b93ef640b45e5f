# Keeps the record of a task, and the 49 of its kind before it. It needs no lock, because no other run has this name.
#
#   task-record.sh DEPLOY_DIR KIND NAME BYTES skip|create < record
#
# The last word says what to do on a machine that has no state/ yet.
LC_ALL=C
export LC_ALL
umask 022

deploy_dir=$1 kind=$2 name=$3 bytes=$4 on_new_machine=$5
if [ "$on_new_machine" = skip ] && [ ! -d "$deploy_dir/state" ]; then exec cat >/dev/null; fi

folder=$deploy_dir/state/history/$kind
file=$folder/$name
mkdir -p "$folder" || exit 1
# A lost connection looks like the end of the input.
if ! { cat >"$file.new" && [ "$(wc -c <"$file.new")" -eq "$bytes" ] && mv -f "$file.new" "$file.json"; }; then
  rm -f "$file.new"
  exit 1
fi

# Names begin with the time, so the oldest come first.
set -- "$folder"/*.json
while [ $# -gt 50 ]; do
  rm -f "$1"
  shift
done
