# The operation of a session that asks an image for its release. Each request brings it along: see session.sh.

# askRelease: adds the line `<image id> <version>` to state/image-versions. `image` is a reference or an id, and `kind` is
# fe or be. The version is empty for an image that prints none.
do_askRelease() {
  take_arguments image kind
  if image_id=$(docker image inspect --format '{{.Id}}' "$image" 2>"$tmp/complaint"); then
    version=$(version_in_image "$image_id" "$kind") || die "$version"
  else
    # A container can outlive its image.
    case $image:$(cat "$tmp/complaint") in sha256:*[Nn]'o such image'*) image_id=$image version='' ;; *) die "$(cat "$tmp/complaint")" ;; esac
  fi
  { cat "$dir/state/image-versions" 2>/dev/null || echo 'format 1'; printf '%s %s\n' "$image_id" "$version"; } | put "$dir/state/image-versions" ||
    die "$dir/state/image-versions cannot be written"
}

# version_in_image ID KIND: runs StarRocks' own script in a container that has no network and no folder of the machine.
# That script does not tell a BE where the libraries of Java, Hadoop and its cache are, as start_backend.sh does.
version_in_image() (
  home=/opt/starrocks/$2
  libraries="\$JAVA_HOME/lib/server:\$JAVA_HOME/lib:$home/lib/hadoop/native:$home/lib/cachelib/lib64"
  timeout 180 docker run --rm --network none --entrypoint bash "$1" \
    -c "LD_LIBRARY_PATH=$libraries:\$LD_LIBRARY_PATH timeout -s KILL 120 bash $home/bin/show_$2_version.sh" >"$tmp/version" 2>"$tmp/complaint"
  code=$?
  case $code in
    0) ;;
    132) die "E_NO_AVX2 $(cat "$tmp/complaint")" ;;
    # Time, Docker or memory has failed, which says nothing about the image.
    124 | 125 | 137) die "exit code $code: $(tr '\n' ' ' <"$tmp/complaint")" ;;
    *) exit 0 ;;
  esac

  # An FE prints `Build version: 4.1.8` among other lines. A BE begins with `4.1.8-0fee310`.
  case $2 in fe) sed -n 's/^Build version: *//p' "$tmp/version" ;; *) cat "$tmp/version" ;; esac |
    awk 'NF { print substr($1, 1, 80); exit }' | tr -cd 'A-Za-z0-9._-'
)
