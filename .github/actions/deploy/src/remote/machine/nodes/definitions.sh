# Compose makes a container anew when docker-compose.yml and .env define it in another way than when it was made. A person who
# runs `docker compose up -d` here must restart no node, although files of a newer definition have arrived. So
# docker-compose.yml keeps the old definition of each container, with all its values, until a deploy makes it anew.

# install_with_definitions UPLOAD NEW_SERVICE ADOPTED_MOUNTS PATH...: like install_files, but only NEW_SERVICE, which may be
# empty, gets its new definition. If Compose does not answer, all do.
install_with_definitions() (
  upload=$1 new_service=$2 adopted=$3 staged=$dir/.staged/$1
  shift 3
  if are_definitions_unedited && merge_definitions "$staged" "$new_service" "$tmp/merged" && install_definitions "$tmp/merged"; then
    record_definitions "$tmp/merged" "$staged"
    for path; do
      shift
      [ "$path" = docker-compose.yml ] || set -- "$@" "$path"
    done
  else
    # keep_copy must still know the merged file as ours when it is overwritten.
    [ ! -e "$dir/state/definitions" ] || head -n 1 "$dir/state/definitions" >"$tmp/was-defined"
    record_definitions "$staged/docker-compose.yml" "$staged"
  fi
  install_files "$upload" "$adopted" "$@"
)

# No container was made from a person's edit since the last deploy, so it must not stay as an old definition.
are_definitions_unedited() {
  [ -e "$dir/docker-compose.yml" ] && [ -e "$dir/.env" ] || return 1
  [ ! -e "$dir/state/definitions" ] || [ "$(checksums_of "$dir/docker-compose.yml" "$dir/.env")" = "$(sed 2d "$dir/state/definitions")" ]
}

# merge_definitions STAGED NEW_SERVICE FILE: writes the staged file with the old definitions of other services; fails if none
# is needed
merge_definitions() {
  if same_text "$dir/docker-compose.yml" "$1/docker-compose.yml" && same_text "$dir/.env" "$1/.env"; then return 1; fi
  definitions_in "$dir" >"$tmp/old-definitions" && definitions_in "$1" >"$tmp/new-definitions" || return 1
  # All three files have the definition of a service below two blanks and its name.
  awk -v anew="$2:" '
    FNR == 1 { file++; name = "" }
    /^[^ ]/ { name = "" }
    /^  [^ ]/ { name = $1 }
    file < 3 { if (name != "") text[file, name] = text[file, name] $0 "\n"; next }
    name == "" || name == anew || !((1, name) in text) || text[1, name] == text[2, name] { print; next }
    !(name in done) { printf "%s", text[1, name]; done[name] = 1 }
  ' "$tmp/old-definitions" "$tmp/new-definitions" "$1/docker-compose.yml" >"$3" || return 1
  ! same_text "$3" "$1/docker-compose.yml"
}

# install_definitions FILE
install_definitions() { keep_copy docker-compose.yml && put "$dir/docker-compose.yml" <"$1" && forget_held docker-compose.yml; }

# record_definitions INSTALLED_FILE STAGED: with the first two lines, an observation sees the file that was compiled
record_definitions() {
  checksums_of "$1" "$2/docker-compose.yml" "$2/.env" >"$tmp/sums" 2>/dev/null && put "$dir/state/definitions" <"$tmp/sums"
}

# definitions_in FOLDER: prints what Compose makes of the files there
definitions_in() (
  forget_variables "$1/.env"
  docker compose --project-directory "$dir" --env-file "$1/.env" -f "$1/docker-compose.yml" config 2>/dev/null
)

# forget_variables ENV_FILE: Compose prefers variables of the machine to those in .env, and COMPOSE_FILE would make it read
# another file.
forget_variables() {
  variable_names=$(
    sed -n 's/^\([A-Z][A-Z0-9_]*\)=.*/\1/p' "$1"
    export -p | sed -n 's/^export \(COMPOSE_[A-Z0-9_]*\)=.*/\1/p'
  )
  # shellcheck disable=SC2086 # names
  [ -z "$variable_names" ] || unset $variable_names
}

# same_text FILE FILE
same_text() { [ "$(sha256sum <"$1")" = "$(sha256sum <"$2")" ]; }

# checksums_of FILE...: prints their SHA-256, one a line
checksums_of() (for file; do sha256sum <"$file" || exit 1; done)
