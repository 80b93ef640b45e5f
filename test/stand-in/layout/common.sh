# shellcheck shell=bash
# Exports the upper-case lines of a conf file after the shell has evaluated them, as StarRocks' common.sh does.
export_env_from_conf() {
    while read -r line; do
        line=$(eval "echo $line")
        [[ $line == *=* ]] && export "${line?}"
    done < <(sed -e 's/[[:blank:]]*=[[:blank:]]*/=/' -e 's/^[[:blank:]]*//' "$1" | grep -E '^[A-Z][A-Z_0-9]*=')
}

# If the process in the pid file still runs, a second start must fail. A container that starts again gives out the same
# numbers, so no process of this check may have the node's path among its arguments.
refuse_second_start() {
    local kind=$1 pid words
    pid=$(cat "$2" 2>/dev/null) || return 0
    words=$(tr '\0' ' ' 2>/dev/null <"/proc/$pid/cmdline") || return 0
    [[ $words == *"$STARROCKS_HOME/lib"* ]] || return 0
    echo "$kind running as process $pid. Stop it first."
    exit 1
}
