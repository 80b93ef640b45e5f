#!/usr/bin/env bash
release=${STANDIN_VERSION:-$(cat "$(dirname "$0")/../lib/release")}
printf '%s\n' "Build version: $release" 'Commit hash: 0000000' 'Build type: RELEASE'
