# Operations of a session that change files. session.sh has the rest of the script, and its conventions.
# An UPLOAD is the digest of a host's files, which names their folder in .staged/.

# stage < tar: an upload gets its name only when it is whole
do_stage() {
  take_arguments upload checksums
  sums=$tmp/sums.$upload
  printf '%s\n' "$checksums" >"$sums" || die "$sums cannot be written"
  (cd "$dir/.staged/$upload" && sha256sum --status --strict -c "$sums") 2>/dev/null && exit 0
  remove_partial_uploads
  unpack_upload "$dir/.staged/$upload" "$sums"
  give_up_old_uploads "$upload"
  remove_partial_uploads
}

# refresh PATH...
do_refresh() {
  take_arguments upload marker
  adopted=$(adopted_mounts) || die "$adopted"
  case " $* " in
    *' docker-compose.yml '*) install_with_definitions "$upload" '' "$adopted" "$@" ;;
    *) install_files "$upload" "$adopted" "$@" ;;
  esac || exit 1
  mark_deploy "$marker"
  remove_unused_secrets
}

do_markDeploy() {
  take_arguments marker
  mark_deploy "$marker"
}

# writeLoads < the record of loads. The machine may be switched off right afterwards.
do_writeLoads() { { put "$dir/state/fe/loads" <"$payload" && sync "$dir/state/fe/loads" "$dir/state/fe"; } || die "$dir/state/fe/loads cannot be written"; }

# writeRestores < the record of restores
do_writeRestores() { put "$dir/state/restores.json" <"$payload" || die "$dir/state/restores.json cannot be written"; }

# writeBackups: Prometheus reads the file again by itself
do_writeBackups() {
  take_arguments text
  grep -qsxF "${text%%"$line_end"*}" "$dir/conf/prometheus/backups.yml" || keep_copy conf/prometheus/backups.yml || exit 1
  write "$dir/conf/prometheus/backups.yml" "$text" || die "$dir/conf/prometheus/backups.yml cannot be written"
  record_own "$dir/conf/prometheus/backups.yml"
}

# record < text: keeps the record of a run that changed something, and the 49 before it
do_record() {
  take_arguments suffix
  history=$dir/state/history
  put "$history/$(date -u +%Y%m%dT%H%M%SZ)-$suffix.json" <"$payload" || die "$history cannot be written"
  # Names begin with the time, so the oldest come first.
  set -- "$history"/*.json
  while [ $# -gt 50 ]; do
    rm -f "$1"
    shift
  done
}

# --- single files

# make_parent FILE
make_parent() { [ -d "${1%/*}" ] || mkdir -p "${1%/*}"; }

# create FILE COMMAND...: writes its output into a new file. A container can put a link into its folders, and root must not
# write to wherever that leads.
create() {
  new_file=$1
  shift
  if [ -e "$new_file" ] || [ -L "$new_file" ]; then rm -f "$new_file"; fi
  set -C
  "$@" >"$new_file"
  set -- $?
  set +C
  return "$1"
}

# put FILE < text: writes all or nothing. Uses cat, because the printf of the shell calls a full disk an I/O error.
put() {
  make_parent "$1" || return 1
  { create "$1.starrocks-ha-new" cat && mv -fT "$1.starrocks-ha-new" "$1"; } || {
    rm -f "$1.starrocks-ha-new"
    return 1
  }
}

# write FILE TEXT: like put, but without a program; if that fails, put prints the reason
write() {
  { make_parent "$1" && create "$1.starrocks-ha-new" printf '%s\n' "$2"; } 2>/dev/null && mv -fT "$1.starrocks-ha-new" "$1" && return
  printf '%s\n' "$2" | put "$1"
}

# flush_disk_of PATH: before coreutils 8.24, sync takes no option, and writes out all disks
flush_disk_of() { sync -f "$1" 2>/dev/null || sync "$1"; }

# move_into_place FILE TARGET: if a container starts while a file that it mounts is missing, as on a new disk, Docker creates
# an empty folder there
move_into_place() {
  [ ! -d "$2" ] || rmdir "$2" 2>/dev/null
  mv -fT "$1" "$2"
}

# mark_deploy MARKER
mark_deploy() { write "$dir/state/deployed.json" "$1" || die "$dir/state/deployed.json cannot be written"; }

# keep_copy PATH: a file that came with no upload is a person's, and gets a copy in replaced/ before it is overwritten. Its
# checksum is part of the copy's name, so no copy replaces another.
keep_copy() (
  [ -f "$dir/$1" ] || exit 0
  sum=$(sha256sum <"$dir/$1") || exit 1
  sum=${sum%% *}
  { sha256sum "$dir"/.staged/*/"$1"; cat "$dir/state/uploaded" "$dir/state/definitions" "$tmp/was-defined"; } 2>/dev/null | grep -q "$sum" && exit 0
  assume_started_with "$1"
  copy=$dir/replaced/$1.$(printf %.8s "$sum")
  # It may hold passwords.
  (umask 077 && make_parent "$copy") && cp -p "$dir/$1" "$copy.new" && mv -fT "$copy.new" "$copy"
)

# assume_started_with PATH: a start script of 0.8.0 or earlier has kept no copy of the node's files, so the edited file is
# the only sign that the node runs with it, unless the file is newer than that start. The next start replaces this copy.
assume_started_with() (
  case $1 in
    conf/cn/cn.conf | starrocks-cn.env) node=be-cn ;;
    conf/*/[fb]e.conf) node=${1#conf/} node=${node%/*} ;;
    starrocks-*.env) node=${1#starrocks-} node=${node%.env} ;;
    *) exit 0 ;;
  esac
  [ ! -e "$dir/state/$node/started.${1##*.}" ] || exit 0
  case $node in be-cn) container=starrocks-cn ;; *) container=starrocks-$node ;; esac
  [ -n "$(find "$dir/$1" -newermt "$(last_start_of "$container")")" ] || cp "$dir/$1" "$dir/state/$node/started.${1##*.}"
) 2>/dev/null

# --- uploads

# unpack_upload FOLDER CHECKSUM_FILE
unpack_upload() {
  # Nobody else creates this folder: the machine is locked.
  unpacked=$dir/.staged/.new.$$
  mkdir -p "$unpacked" || die "$dir/.staged cannot be written"
  tar -x -C "$unpacked" -f "$payload" || die 'the upload cannot be unpacked'
  (cd "$unpacked" && sha256sum --quiet --strict -c "$2") || die 'the upload arrived damaged'
  if [ -e "$1" ]; then mv -T "$1" "$unpacked.old" || die "$1 cannot be replaced"; fi
  mv -T "$unpacked" "$1" || die "$1 cannot be written"
}

# give_up_old_uploads UPLOAD: spares those of the last week, which another service may still need. Only renames the others,
# because a half-deleted folder would pass for an upload. keep_copy still needs their checksums.
give_up_old_uploads() (
  newest=$1 known_sums=$dir/state/uploaded
  set -- "$dir"/.staged/*
  [ $# -ge 7 ] || exit 0
  make_parent "$known_sums"
  find "$dir/.staged" -mindepth 2 -type f -exec sha256sum {} + | sed 's/ .*//' >>"$known_sums" && sort -uo "$known_sums" "$known_sums"
  find "$dir/.staged" -mindepth 1 -maxdepth 1 -type d -name '[0-9a-f]*' ! -name "$newest" -mtime +7 \
    -exec sh -c 'for old; do mv -T "$old" "${old%/*}/.new.${old##*/}"; done' sh {} +
)

# Removes uploads that were cut off or given up.
remove_partial_uploads() {
  for partial in "$dir"/.staged/.new.*; do [ ! -e "$partial" ] || rm -rf "$partial"; done
}

# install_files UPLOAD ADOPTED_MOUNTS PATH...: changes all files that differ, or none: it copies all before it renames the first
install_files() (
  staged=$dir/.staged/$1 checksums=$tmp/sums.$1 adopted=$2
  shift 2
  for path; do check_staged "$staged" "$path"; done
  [ -e "$checksums" ] || (cd "$staged" && sha256sum "$@" >"$checksums") || die "$staged cannot be read"
  verdicts=$(cd "$dir" && sha256sum -c "$checksums" 2>/dev/null)
  # The targets of the changed files take the place of the arguments.
  for path; do
    shift
    is_installed "$staged" "$path" "$verdicts" && forget_held "$path" && continue
    if must_wait "$path" "$adopted"; then target=.held/$path; else target=$path; fi
    set -- "$@" "$target"
    copy_beside_target "$staged" "$path" "$target" && continue
    for copied; do rm -f "$dir/$copied.starrocks-ha-new"; done
    die "$dir/$target cannot be written; no file was changed"
  done
  for target; do
    { move_into_place "$dir/$target.starrocks-ha-new" "$dir/$target" && forget_held "$target"; } || die "$dir/$target cannot be written"
  done
)

# check_staged FOLDER PATH
check_staged() {
  case /$2/ in */../*) die "$2 leads out of $dir" ;; esac
  [ -f "$1/$2" ] || die "the upload is not whole, $1/$2 is missing: delete that folder and deploy again"
}

# is_installed FOLDER PATH VERDICTS_OF_SHA256SUM: the same text, and executable only if the staged file is
is_installed() {
  case $line_end$3$line_end in *"$line_end$2: OK$line_end"*) ;; *) return 1 ;; esac
  if [ -x "$1/$2" ]; then [ -x "$dir/$2" ]; else [ ! -x "$dir/$2" ]; fi
}

# copy_beside_target FOLDER PATH TARGET
copy_beside_target() {
  { [ "$3" != "$2" ] || keep_copy "$2"; } && make_parent "$dir/$3" && cp -p "$1/$2" "$dir/$3.starrocks-ha-new"
}

# --- An adopted container lacks what our files need, so it keeps its own. Ours wait in .held/ until it is replaced.

# must_wait PATH ADOPTED_MOUNTS: succeeds if an adopted container may start with the file there. It mounts this very file, or
# the file belongs to its service, and may then lie in a folder that it mounts.
must_wait() {
  [ -n "$2" ] && [ -e "$dir/$1" ] || return 1
  printf '%s\n' "$2" | (
    while read -r owner _ source; do
      [ ! "$source" -ef "$dir/$1" ] || exit 0
      kind=${owner#starrocks-}
      case $1 in "conf/$kind/"* | "$owner.env" | "run/bin/${kind%%-*}-"*) exit 0 ;; esac
    done
    exit 1
  )
}

# release_held_files PATH...: gives a new container its files. It mounts none of the machine's common ones, so those go on
# waiting for other adopted containers.
release_held_files() (
  [ -d "$dir/.held" ] || exit 0
  adopted=$(adopted_mounts) || die "$adopted"
  for path; do
    [ -e "$dir/.held/$path" ] || continue
    case $path in .env | app.env | docker-compose.yml) must_wait "$path" "$adopted" && continue ;; esac
    { keep_copy "$path" && make_parent "$dir/$path" && move_into_place "$dir/.held/$path" "$dir/$path"; } || die "$dir/$path cannot be written"
  done
)

# forget_held PATH: our file is in place, and no longer waits
forget_held() { [ ! -e "$dir/.held/$1" ] || rm "$dir/.held/$1"; }

# our_file PATH: prints where it is, be it in place or waiting
our_file() { if [ -e "$dir/.held/$1" ]; then printf %s "$dir/.held/$1"; else printf %s "$dir/$1"; fi; }
