#!/usr/bin/env bash
curdir=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
STARROCKS_HOME=$(cd "$curdir/.." && pwd)
export STARROCKS_HOME

TYPE=be CONSOLE=${SYS_LOG_TO_CONSOLE:-0}
while [ $# -gt 0 ]; do
    case "$1" in
        --be | --cn) TYPE=${1#--}; shift ;;
        --numa) shift 2 ;;
        --logconsole) CONSOLE=1; shift ;;
        --daemon) echo 'the stand-in does not run as a daemon'; exit 1 ;;
        *) echo "start_backend.sh: unrecognized option '$1'"; exit 1 ;;
    esac
done

# shellcheck source=/dev/null
source "$curdir/common.sh"
export LOG_DIR="$STARROCKS_HOME/log"
export_env_from_conf "$STARROCKS_HOME/conf/$TYPE.conf"

refuse_second_start Backend "$curdir/$TYPE.pid"
mkdir -p "$LOG_DIR"
echo $$ >"$curdir/$TYPE.pid"

set -- "$STARROCKS_HOME/lib/starrocks-be.cjs"
[ "$TYPE" = be ] || set -- "$@" --cn
if [ "$CONSOLE" = 1 ]; then
    export GLOG_logtostderr=1
else
    exec >>"$LOG_DIR/$TYPE.out" 2>&1
fi
[ "${GLOG_logtostderr:-}" != 1 ] || set -- "$@" --logconsole
exec "${STANDIN_NODE:-node}" "$@" </dev/null
