# Moves an image of an FE's metadata as a tar archive. POSIX sh.
#
#   metadata-image.sh read META NUMBER   prints a first line, then the archive
#   metadata-image.sh write FOLDER       unpacks its standard input into a new folder
set -eu

if [ "$1" = read ]; then
  cd "$2"
  number=$3
  set --
  # Releases differ in which of these they write. The journal in bdb/ cannot be copied while the FE runs.
  for file in "image/image.$number" "image/v2/image.$number" "image/v2/checksum.$number"; do
    if [ -e "$file" ]; then set -- "$@" "$file"; fi
  done
  [ $# -gt 0 ] || { echo "the FE has replaced image.$number meanwhile" >&2 && exit 1; }
  printf '\nstarrocks-ha image\n'
  exec tar -cf - "$@" image/ROLE image/VERSION
fi

[ ! -e "$2" ] || { echo "$2 is there already" >&2 && exit 1; }
mkdir -p "$(dirname "$2")"
# Only its owner can enter such a folder. An image holds hashes of passwords, and the keys of buckets and catalogs.
part=$(mktemp -d "$2.part-XXXXXX")
tar -xf - -C "$part"
# tar takes an archive that ends between two files, so look for the last one.
[ -s "$part/image/VERSION" ] || { echo 'the archive is cut off' >&2 && exit 1; }
mv "$part" "$2"
