#!/usr/bin/env bash
# The one use of Java beside the FE: java -jar JAR DbPrintLog -h FOLDER -vd
[[ $3 == DbPrintLog ]] || exit 1
last=$(sed -n 's/^{"entry":{"term":[0-9]*,"index":\([0-9]*\).*/\1/p' "$5"/*.jdb | tail -n 1)
[[ -n $last ]] || exit 1
echo "file 0x0 numRepRecords = $last firstVLSN = 1 lastVLSN = $last" | sed -E 's/([0-9])([0-9]{3})$/\1,\2/' >&2
