# Operations of a session that copy the data of a node to another folder. Each request brings them along: see session.sh.
# containers.sh has what the start of a service needs of it.
#
# The copy grows in the new folder itself, which may be the place where a disk is mounted. A hidden note there says whose
# data it is. Until the copy is whole, it lacks the one file by which a node knows its data (its KEY), so that no node ever
# starts on half a copy. The old folder is only read, and gets another name when the node works without it.
#
# A PASS copies what is missing: `early` ones while the service runs, and the `last` one while it is stopped. It keeps its
# lists in a folder WORK. After some seconds, a request prints `more PERCENT GIGABYTES` and ends, and the next one goes on
# from there. So a machine is soon free again if its run dies.

# copyData [FROM TO]...: copies the data while the service runs, until little is missing
do_copyData() {
  take_arguments service seconds tablets
  deadline=$(($(date +%s) + seconds)) work=$tmp/copy.$service
  [ -d "$work" ] || plan_pass "$work" "$service" early "$@" || give_up_move "$work"
  copy_lists "$work" "$service" early "$deadline" '' || give_up_move "$work"
  exit_if_lists_remain "$work"
  end_early_pass "$work" "$tablets" || give_up_move "$work"
  rm -r "$work"
}

# moveData [FROM TO]...: stops the service, copies the rest, and compares all
do_moveData() {
  take_arguments service seconds seen_digest exit_seconds down_seconds
  work=$tmp/copy.$service
  state=$(state_of "$service") || die "$state"
  if [ "$state" = running ]; then
    check_seen "$service" "$seen_digest"
    stop_for_last_pass "$service" "$exit_seconds" "$@" || give_up_move "$work"
    rm -rf "$work"
  fi
  deadline=$(($(date +%s) + seconds))
  [ -d "$work" ] || plan_pass "$work" "$service" last "$@" || give_up_move "$work"
  copy_lists "$work" "$service" last "$deadline" "$down_seconds" || give_up_move "$work"
  exit_if_lists_remain "$work"
  compare_copies "$work" "$service" "$down_seconds" "$@" || give_up_move "$work"
  complete_copies "$work" "$service" "$@" || give_up_move "$work"
  rm -r "$work"
}

# leaveData COPY...: gives the old folders another name, now that the service works with these copies
do_leaveData() {
  take_arguments service
  mounts=$(mounts_of "$service") || die "$mounts"
  for copy; do
    [ -e "$copy/$copy_note" ] || continue
    from=$(noted "$copy" from) aside=$(noted "$copy" aside)
    if printf '%s\n' "$mounts" | sed 's/^[^ ]* //' | grep -qxF "$from"; then die "$from is still in use"; fi
    [ ! -e "$from" ] || rename_old_folder "$from" "$aside" || die "$from cannot get the name $aside"
    inherit_own "$copy" "$aside"
    forget_own "$from"
    rm "$copy/$copy_note" || die "$copy/$copy_note cannot be removed"
  done
}

# copyMetadata: stops the FE and copies its metadata, once for each state of it. The FE runs on if there is no room or the
# copy fails. Copies are never deleted.
do_copyMetadata() {
  take_arguments meta release seen_digest exit_seconds
  [ -d "$meta" ] || die "$meta is not there"
  state=$(state_of starrocks-fe) || die "$state"
  check_room_for_metadata "$meta"
  if [ "$state" = running ]; then
    check_seen starrocks-fe "$seen_digest"
    stop_container starrocks-fe "$exit_seconds" || die 'the FE cannot be stopped'
  fi
  has_current_copy "$meta" || copy_metadata "$meta" "$meta.copy-$(date -u +%Y%m%dT%H%M%SZ)-$release" || {
    [ "$state" != running ] || docker start starrocks-fe
    die "$meta cannot be copied"
  }
  # This note is about the release that the FE now leaves.
  rm -f "$dir/state/fe/has-written"
}

# --- the steps of a pass

# refuse_move TEXT
refuse_move() { die "E_DATA_MOVED $1"; }

# give_up_move WORK: the service goes on with its old folders
give_up_move() {
  rm -rf "$1"
  start_after_failed_move
  exit 1
}

# stop_for_last_pass SERVICE EXIT_SECONDS [FROM TO]...: stops it only if all new folders are fit
stop_for_last_pass() (
  service=$1 exit_seconds=$2
  shift 2
  while [ $# -gt 0 ]; do
    claim_folder "$service" last "$1" "$2"
    shift 2
  done
  echo "$service" >"$tmp/stopped-for-copy"
  date +%s >"$tmp/down-since"
  stop_container "$service" "$exit_seconds" || refuse_move "$service cannot be stopped"
)

# plan_pass WORK SERVICE PASS [FROM TO]...: writes the lists of files to copy, if the disks have room for them
plan_pass() (
  work=$1 service=$2 pass=$3 key=$(key_of "$2") number=0 all_kib=0 disk_kib=0 previous_disk=''
  shift 3
  mkdir "$work" || die "$tmp cannot be written"
  date +%s >"$work/begun"
  while [ $# -gt 0 ]; do
    number=$((number + 1))
    printf '%s\n' "$1" "$2" >"$work/pair.$number"
    claim_folder "$service" "$pass" "$1" "$2"
    reopen_copy "$2" "$key"
    list_both "$work" "$pass" "$key" "$1" "$2"
    [ "$pass" = early ] || delete_vanished_files "$work" "$2"
    kib=$(list_missing_files "$work" "$pass" "$2" | split_into_lists "$work" "$1" "$number")
    df -Pk "$2" >"$work/df"
    disk=$(awk 'NR == 2 { print $NF }' "$work/df")
    [ "$disk" = "$previous_disk" ] || disk_kib=0
    disk_kib=$((disk_kib + kib)) all_kib=$((all_kib + kib)) previous_disk=$disk
    check_room "$work/df" "$disk" "$disk_kib"
    shift 2
  done
  set -- "$work"/list.*
  echo "$# $((all_kib / 1048576 + 1))" >"$work/totals"
)

# claim_folder SERVICE PASS FROM TO: a copy goes only into an empty folder, or into its own beginning
claim_folder() {
  [ -s "$3/$(key_of "$1")" ] || refuse_move "$3 has no file $(key_of "$1"), so it does not hold the data of $1"
  case $(real_path "$4")/ in "$(real_path "$3")"/*) refuse_move "$4 is inside of $3" ;; esac
  if [ ! -e "$4/$copy_note" ]; then
    is_empty "$4" || refuse_move "$4 is not empty"
    # To copy everything now would keep the BE down for long.
    [ "$2" = early ] || [ "$1" = starrocks-fe ] || refuse_move "the copy in $4 is gone: is its disk mounted?"
    mkdir -p "$4" || refuse_move "$4 cannot be written"
    { chmod --reference="$3" "$4" && chown --reference="$3" "$4"; } || refuse_move "$4 cannot get the owner of $3"
    close_folder "$4"
    inherit_own "$3" "$4"
    printf 'from %s\naside %s\n' "$3" "$(name_for_old_folder "$3")" | put "$4/$copy_note" || refuse_move "$4 cannot be written"
  fi
  [ "$(noted "$4" from)" = "$3" ] || refuse_move "$4 holds a copy of $(noted "$4" from), not of $3"
}

# reopen_copy TO KEY: from now on, this is no data of a node
reopen_copy() {
  rm -f "$1/$2"
  set_note "$1" whole ''
}

# list_both WORK PASS KEY FROM TO: writes WORK/old and WORK/new. While the service runs, its files may vanish.
list_both() {
  list_files "$4" "$3" "$1/old" || [ "$2" = early ] || refuse_move "$4 cannot be read: $(tail -n 1 "$1/old.errors")"
  list_files "$5" "$3" "$1/new" || refuse_move "$5 cannot be read: $(tail -n 1 "$1/new.errors")"
}

# list_files FOLDER KEY FILE: writes a line about each file and folder there: time, kind, mode, owner, group, size, path.
# Folders have no time, because copying changes it. Leaves out what StarRocks fills again by itself. Fails if something could
# not be read.
list_files() {
  (cd "$1" && find . -mindepth 1 \( -path "./$copy_note" -o -path "./$2" \) -prune -o \
    \( -path ./lost+found -o -path './starrocks-ha-moved*' -o -path ./datacache -o -path ./spill \) -prune -o \
    -type d -printf '0 d %m %U %G 0\t%P\n' -o -type l -printf '0 l 0 %U %G 0\t%P\t%l\n' -o \
    -type f -printf '%T@ f %m %U %G %s\t%P\n') >"$3.unsorted" 2>"$3.errors"
  find_code=$?
  # File systems differ in how exactly they keep a time.
  sed 's/^\([0-9]*\)\.[0-9]*/\1/' "$3.unsorted" | sort -T "$tmp" >"$3" || refuse_move "$tmp is full"
  rm -f "$3.unsorted"
  return "$find_code"
}

# delete_vanished_files WORK TO: removes what StarRocks has deleted since it was copied, and only in a folder with the note
delete_vanished_files() (
  kinds_and_paths "$1/old" >"$1/paths"
  kinds_and_paths "$1/new" | comm -13 "$1/paths" - >"$1/gone"
  cd "$2" && [ -e "$copy_note" ] || exit
  sed -n 's/^[^d]	\([^	]*\).*/\1/p' "$1/gone" | tr '\n' '\0' | xargs -0 rm -f --
  sed -n 's/^d	//p' "$1/gone" | sort -r | tr '\n' '\0' | xargs -0 rmdir -- 2>/dev/null
)

# kinds_and_paths FILE: shortens the lines of list_files
kinds_and_paths() { sed 's/^[^ ]* \([^ ]*\)[^	]*/\1/' "$1" | sort -T "$tmp"; }

# list_missing_files WORK PASS TO: a file that changed while it was copied may look the same, so the last pass takes it again
list_missing_files() (
  previous_pass=$(noted "$3" pass)
  {
    comm -23 "$1/old" "$1/new"
    [ "$2" = early ] || awk -v since="${previous_pass:-0}" '$2 == "f" && since && $1 >= since - 2' "$1/old"
  } | sort -u -T "$tmp"
)

# split_into_lists WORK FROM NUMBER < lines of list_files: writes lists of at most 1 GiB, and prints the KiB of all. All names
# of a file are in one list, because tar keeps hard links only among the files that it gets together.
split_into_lists() {
  (cd "$2" && find . -mindepth 1 -type f -links +1 -printf '%i\t%P\n') >"$1/links" 2>/dev/null
  awk -F '\t' -v links="$1/links" -v lists="$1/list.$3." '
    BEGIN {
      while ((getline line < links) > 0) {
        split(line, part, "\t")
        inode[part[2]] = part[1]
        names[part[1]] = names[part[1]] "\n" part[2]
      }
    }
    {
      split($1, about, " ")
      path = $2
      if (path in inode) {
        if (told[inode[path]]++) next
        path = substr(names[inode[path]], 2)
      }
      if (file == "" || bytes + about[6] > 2 ^ 30 || count == 10000) {
        if (file != "") close(file)
        file = lists sprintf("%07d", ++n)
        bytes = count = 0
      }
      print path > file
      bytes += about[6]
      all += about[6]
      count++
    }
    END { printf "%.0f\n", all / 1024 }
  '
}

# check_room FILE_FROM_DF DISK KIB: a BE takes no more data when its disk is nearly full
check_room() {
  awk -v needs="$3" 'NR == 2 { exit !($(NF - 2) - needs > $(NF - 4) / 20) }' "$1" ||
    refuse_move "$2 has too little room: $(($3 / 1048576 + 1)) GiB have to go there, and 5 % must stay free"
}

# copy_lists WORK SERVICE PASS DEADLINE DOWN_SECONDS: copies at least one list, and more until the deadline
copy_lists() (
  work=$1 service=$2 pass=$3 deadline=$4 down_seconds=$5
  for list in "$work"/list.*; do
    [ -e "$list" ] || break
    numbers=${list#"$work/list."}
    { read -r from && read -r to; } <"$work/pair.${numbers%%.*}"
    [ "$pass" = early ] || check_downtime "$service" "$down_seconds" "$from"
    copy_list "$work" "$pass" "$from" "$to" "$list"
    rm "$list"
    [ "$(date +%s)" -lt "$deadline" ] || break
  done
)

# copy_list WORK PASS FROM TO LIST
copy_list() {
  # Below a disk that is not mounted any more lies the root disk.
  [ -e "$4/$copy_note" ] || refuse_move "the copy in $4 is gone: is its disk mounted?"
  {
    tr '\n' '\0' <"$5" | exact_tar "$2" -S -C "$3" --no-recursion --null -c -f - -T - 2>"$1/unread"
    echo $? >"$1/code"
  } | exact_tar "$2" -C "$4" -p -x -f - >"$1/unwritten" 2>&1 || refuse_move "$4 cannot be written: $(tail -n 1 "$1/unwritten")"
  read -r reading_code <"$1/code"
  # While the service runs, files vanish and change: the next pass gets them.
  [ "$reading_code" = 0 ] || [ "$2" = early ] || refuse_move "$3 cannot be read: $(tail -n 1 "$1/unread")"
}

# exact_tar PASS ARGUMENT...: keeps owners and attributes. An early pass gives way to the service.
exact_tar() (
  pass=$1
  shift
  set -- tar --xattrs --acls --selinux --numeric-owner "$@"
  if [ "$pass" = early ]; then
    # Not the lowest class, in which a busy disk would never get to the copy.
    if command -v ionice >/dev/null 2>&1; then set -- ionice -c 2 -n 7 "$@"; fi
    set -- nice -n 19 "$@"
  fi
  exec "$@"
)

# exit_if_lists_remain WORK
exit_if_lists_remain() {
  read -r list_count all_gigabytes <"$1/totals"
  set -- "$1"/list.*
  [ -e "$1" ] || return 0
  echo "more $((100 - 100 * $# / list_count)) $all_gigabytes"
  exit 0
}

# end_early_pass WORK TABLETS: many files change during a long pass, and copying them later would keep the service down for
# long. So a long one asks for another, up to five in all.
end_early_pass() (
  read -r begun <"$1/begun"
  read -r _ gigabytes <"$1/totals"
  set_note_of_all "$1" pass "$begun"
  set_note_of_all "$1" tablets "$2"
  now=$(date +%s)
  echo "$now" >>"$tmp/passes"
  if [ $((now - begun)) -gt 120 ] && [ "$(wc -l <"$tmp/passes")" -lt 5 ]; then
    echo "more 99 $gigabytes"
  else
    set_note_of_all "$1" near "$now"
    rm "$tmp/passes"
  fi
)

# check_downtime SERVICE DOWN_SECONDS FROM: a BE must be back before StarRocks copies its tablets to others
check_downtime() {
  [ "$1" != starrocks-fe ] && [ -e "$tmp/down-since" ] || return 0
  read -r down_since <"$tmp/down-since"
  [ $(($(date +%s) - down_since)) -lt "$2" ] ||
    refuse_move "the last copy of $3 keeps the BE down for more than $2 s: load less meanwhile, or raise tablet_sched_be_down_tolerate_time_s in fe_conf first"
}

# compare_copies WORK SERVICE DOWN_SECONDS [FROM TO]...
compare_copies() (
  work=$1 service=$2 down_seconds=$3
  shift 3
  while [ $# -gt 0 ]; do
    check_downtime "$service" "$down_seconds" "$1"
    list_both "$work" last "$(key_of "$service")" "$1" "$2"
    difference=$(comm -3 "$work/old" "$work/new" | head -n 1)
    [ -z "$difference" ] || refuse_move "$2 is not the same as $1 after the copy: $difference"
    shift 2
  done
)

# complete_copies WORK SERVICE [FROM TO]...: a copy must be on the disk before anybody believes in it
complete_copies() (
  work=$1 service=$2 key=$(key_of "$2")
  shift 2
  sync
  while [ $# -gt 0 ]; do
    cp -a "$1/$key" "$2/$key" || refuse_move "$2 cannot be written"
    shift 2
  done
  set_note_of_all "$work" whole "$(last_start_of "$service")"
)

# key_of SERVICE
key_of() { case $1 in starrocks-fe) echo image/VERSION ;; *) echo cluster_id ;; esac; }

# set_note FOLDER WORD TEXT: replaces that line of the note; without a text, removes it
set_note() {
  { sed "/^$2 /d" "$1/$copy_note" && { [ -z "$3" ] || printf '%s %s\n' "$2" "$3"; }; } >"$tmp/note" || refuse_move "$tmp is full"
  put "$1/$copy_note" <"$tmp/note" || refuse_move "$1 cannot be written"
}

# set_note_of_all WORK WORD TEXT
set_note_of_all() {
  for pair_file in "$1"/pair.*; do
    { read -r _ && read -r noted_copy; } <"$pair_file"
    set_note "$noted_copy" "$2" "$3"
  done
}

# --- the old folder

# name_for_old_folder FOLDER: one on which a disk is mounted cannot be renamed, so its content moves into a folder there
name_for_old_folder() (
  name=$(real_path "$1")
  if is_mount_point "$name"; then name=$name/starrocks-ha-moved; else name=$name.moved; fi
  while [ -e "$name" ]; do name=$name-older; done
  printf %s "$name"
)

# rename_old_folder FOLDER NAME
rename_old_folder() {
  if is_mount_point "$(real_path "$1")"; then
    mkdir -p "$2" && find_node_files "$1" -exec mv -n -t "$2" {} +
  else
    mv -nT "$(real_path "$1")" "$2" && [ ! -e "$1" ]
  fi
}

# is_mount_point FOLDER
is_mount_point() { grep -qF " $1 " /proc/mounts; }

# real_path FOLDER: prints it without symbolic links; it may be missing
real_path() (
  existing=${1%/} missing=''
  while [ -n "$existing" ] && [ ! -d "$existing" ]; do
    missing=/${existing##*/}$missing existing=${existing%/*}
  done
  cd "$existing/" && real=$(pwd -P) && printf '%s\n' "${real%/}$missing"
)

# --- copies of metadata

# check_room_for_metadata META: an FE stops working with less than 5 GiB free
check_room_for_metadata() {
  needed_kib=$(du -sk "$1" | sed 's/[^0-9].*//')
  free_kib=$(df -Pk "$1" | sed -n 's/.* \([0-9][0-9]*\)  *[0-9]*% .*/\1/p')
  [ "${free_kib:-0}" -gt $((${needed_kib:-0} + 5242880)) ] ||
    die "E_DISK_SHORT a copy of $1 needs $((${needed_kib:-0} / 1024 + 1)) MiB, an FE wants 5120 MiB besides, and $((${free_kib:-0} / 1024)) MiB are free"
}

# has_current_copy META: succeeds if nothing is newer than one of its copies, which a killed run has then made
has_current_copy() (
  for copy in "$1".copy-*; do
    if [ -d "$copy" ] && [ -z "$(find "$1" -newer "$copy" -print -quit)" ]; then exit 0; fi
  done
  exit 1
)

# copy_metadata META COPY: it gets its name only when it is whole
copy_metadata() {
  rm -rf "$1.copying"
  cp -a --reflink=auto "$1" "$1.copying" && touch "$1.copying" && mv -nT "$1.copying" "$2" && record_own "$2/" && printf '%s\n' "$2"
}
