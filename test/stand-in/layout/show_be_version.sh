#!/usr/bin/env bash
# A real BE is linked with libjvm.so, and StarRocks' script does not say where that is.
if [[ :$LD_LIBRARY_PATH: != *":$JAVA_HOME/lib/server:"* ]]; then
    echo 'starrocks_be: error while loading shared libraries: libjvm.so: cannot open shared object file' >&2
    exit 127
fi
release=${STANDIN_VERSION:-$(cat "$(dirname "$0")/../lib/release")}
printf '%s\n' "$release-0000000" 'BuildType: RELEASE'
