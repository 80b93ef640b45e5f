# DEPLOY_DIR PATH...: prints the time of the last write and the path of each file that came with no upload. Changes nothing.
# A file of an earlier version of the program differs from the compiled one too, but an upload has brought it.
cd "$1" || exit 1
shift
for path; do
  [ -f "$path" ] || continue
  sum=$(sha256sum <"$path") && written=$(stat -L -c %Y "$path") || exit 1
  uploads=$(sha256sum .staged/*/"$path" 2>/dev/null)
  # If somebody has deleted the uploads, nothing tells our files from others.
  [ -n "$uploads" ] || continue
  { printf '%s\n' "$uploads"; cat state/uploaded 2>/dev/null; } | grep -q "${sum%% *}" || printf '%s %s\n' "$written" "$path"
done
