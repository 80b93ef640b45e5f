# Finds the folders that other accounts may use. An observation and a probe both begin with this script.

# open_folders DEPLOY_DIR UID SPARED FOLDER...: prints a record for each open one among DEPLOY_DIR, these, their copies, and all
# in state/own-paths, but for the words of SPARED. A record is `PATH recorded|unrecorded RIGHT NAME...;`. RIGHT is `lent` if the
# user UID is neither root nor the owner, `used` if it holds files of a third account, and else `own`.
open_folders() (
  top=$1 user=$2 spared=" $3 " own_paths=$1/state/own-paths
  shift 3
  for folder; do set -- "$@" "$folder".copy* "$folder".aside-* "$folder".moved*; done
  [ ! -r "$own_paths" ] || while read -r folder; do set -- "$@" "${folder%/}"; done <"$own_paths"
  set -- "$@" "$top"
  for folder; do
    shift
    case $spared in *" $folder "*) continue ;; esac
    spared="$spared$folder "
    case $folder in *[\ \;]*) ;; /*) set -- "$@" "$folder" ;; esac
  done
  found=$(timeout 3 find -H "$@" -maxdepth 0 -type d -perm /o=rwx -printf '%U %p\n') || case $? in 124 | 143) printf '?;' && exit ;; esac
  [ -z "$found" ] || printf '%s\n' "$found" | sort -k 2 | while read -r owner folder; do
    record=unrecorded right=own
    ! grep -qsxF -e "$folder" -e "$folder/" "$own_paths" || record=recorded
    [ -z "$(timeout 3 find "$folder/" -maxdepth 1 ! -uid 0 ! -uid "$owner" -print -quit)" ] || right=used
    [ "$user" = 0 ] || [ "$user" = "$owner" ] || right=lent
    printf '%s %s %s %s;' "$folder" "$record" "$right" "$(names_in "$folder")"
  done
) 2>/dev/null

# names_in FOLDER: prints some names there, and those in data/ and log/ of a deploy_dir; `?` stands for all the rest. Each
# number in a name is one 0, so that years of logs have a few names.
names_in() {
  { timeout 3 find "$1/" -mindepth 1 -maxdepth 1 ! -name lost+found -printf '%f\n' || echo '?'; } | {
    while read -r name; do
      printf '%s\n' "$name"
      case $name in data | log) [ ! -d "$1/.staged" ] || find "$1/$name/" -mindepth 1 -maxdepth 1 -printf "$name/%f\n" ;; esac
    done
  } | sed 's/[0-9][0-9]*/0/g; s/[^[:graph:]]/?/g; s/;/?/g' | sort -u | sed '100 { s/.*/?/; q; }' | tr '\n' ' '
}

