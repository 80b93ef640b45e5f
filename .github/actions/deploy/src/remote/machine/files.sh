# Operations of a session that change files and folders. session.sh has the rest of the script.

# write FILE TEXT: like put, but without a program; if that fails, put prints the reason
write() {
  { folder_of "$1" && printf '%s\n' "$2" >"$1.starrocks-ha-new"; } 2>/dev/null && mv -fT "$1.starrocks-ha-new" "$1" && return
  printf '%s\n' "$2" | put "$1"
}

# folder_of FILE: creates its folder if missing
folder_of() { [ -d "${1%/*}" ] || mkdir -p "${1%/*}"; }

# put FILE < text: writes all or nothing. Uses cat, because the printf of the shell calls a full disk an I/O error.
put() {
  folder_of "$1" || return 1
  { cat >"$1.starrocks-ha-new" && mv -fT "$1.starrocks-ha-new" "$1"; } || {
    rm -f "$1.starrocks-ha-new"
    return 1
  }
}

same_mode() { if [ -x "$1" ]; then [ -x "$2" ]; else [ ! -x "$2" ]; fi; }

# move HOST_DIGEST PATH...: puts staged files into place, except unchanged ones and $kept. Copies all before it renames the
# first.
move() {
  from=$dir/.staged/$1 sums=$tmp/sums.$1
  shift
  for path in "$@"; do
    case /$path/ in */../*) die "$path leads out of $dir" ;; esac
    [ -f "$from/$path" ] || die "the upload is not whole, $from/$path is missing: delete that folder and deploy again"
  done
  [ -e "$sums" ] || (cd "$from" && sha256sum "$@" >"$sums") || die "$from cannot be read"
  same=$line_end$(cd "$dir" && sha256sum -c "$sums" 2>/dev/null)$line_end
  for path in "$@"; do
    shift
    [ "$path" != "${kept-}" ] || continue
    to=$dir/$path
    case $same in *"$line_end$path: OK$line_end"*) if same_mode "$from/$path" "$to"; then continue; fi ;; esac
    set -- "$@" "$path"
    { folder_of "$to" && cp -p "$from/$path" "$to.starrocks-ha-new"; } || {
      for copied in "$@"; do rm -f "$dir/$copied.starrocks-ha-new"; done
      die "$to cannot be written; no file was changed"
    }
  done
  for path in "$@"; do
    mv -fT "$dir/$path.starrocks-ha-new" "$dir/$path" || die "$dir/$path cannot be written"
  done
}

mark() { # MARKER
  write "$dir/state/deployed.json" "$1" || die "$dir/state/deployed.json cannot be written"
}

# stage HOST_DIGEST CHECKSUMS < tar
do_stage() {
  to=$dir/.staged/$1
  sums=$tmp/sums.$1
  printf '%s\n' "$2" >"$sums" || die "$sums cannot be written"
  [ -d "$to" ] && (cd "$to" && sha256sum --status --strict -c "$sums" 2>/dev/null) && exit 0
  remove_partial_uploads
  # Nobody else creates this folder: the machine is locked.
  new=$dir/.staged/.new.$$
  mkdir -p "$new" || die "$dir/.staged cannot be written"
  tar -x -C "$new" -f "$payload" || die 'the upload cannot be unpacked'
  (cd "$new" && sha256sum --quiet --strict -c "$sums") || die 'the upload arrived damaged'
  if [ -e "$to" ]; then mv -T "$to" "$new.old" || die "$to cannot be replaced"; fi
  mv -T "$new" "$to" || die "$to cannot be written"
  # Delete old uploads now and then, but not those that another service of this host may still need. Rename them first:
  # a half-deleted folder would pass for an upload.
  set -- "$1" "$dir"/.staged/*
  [ $# -lt 8 ] || find "$dir/.staged" -mindepth 1 -maxdepth 1 -type d -name '[0-9a-f]*' ! -name "$1" -mtime +7 \
    -exec sh -c 'for old; do mv -T "$old" "${old%/*}/.new.${old##*/}"; done' sh {} +
  remove_partial_uploads
}

# Removes uploads that were cut off or are no longer needed.
remove_partial_uploads() {
  for half in "$dir"/.staged/.new.*; do [ ! -e "$half" ] || rm -rf "$half"; done
}

# refresh HOST_DIGEST MARKER PATH...
do_refresh() {
  host=$1 marker=$2
  shift 2
  case " $* " in *' docker-compose.yml '*) keep_definitions "$host" ;; esac
  move "$host" "$@"
  mark "$marker"
}

# writeRestores < the record of restores
do_writeRestores() { put "$dir/state/restores.json" <"$payload" || die "$dir/state/restores.json cannot be written"; }

# writeBackups TEXT: Prometheus reads it again by itself
do_writeBackups() {
  write "$dir/conf/prometheus/backups.yml" "$1" || die "$dir/conf/prometheus/backups.yml cannot be written"
}

# writeState COPIES PEER...: writes the list of FEs into every copy (one folder a line)
do_writeState() {
  copies=$1
  shift
  { [ $# -eq 0 ] || printf '%s\n' "$@"; } >"$tmp/peers" || die "$tmp/peers cannot be written"
  printf '%s\n' "$dir/state/fe" "$copies" | while read -r folder; do
    [ -n "$folder" ] || continue
    put "$folder/peers" <"$tmp/peers" || die "$folder/peers cannot be written"
  done || exit 1
}

# record NONCE < text: keeps the record of a run that changed something, and the 49 before it
do_record() {
  history=$dir/state/history
  put "$history/$(date -u +%Y%m%dT%H%M%SZ)-$1.json" <"$payload" || die "$history cannot be written"
  # Names begin with the time, so the oldest come first.
  set -- "$history"/*.json
  while [ $# -gt 50 ]; do
    rm -f "$1"
    shift
  done
}
