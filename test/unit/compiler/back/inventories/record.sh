#!/bin/sh
# Records what Ansible makes of each inventory in this folder: NAME.json, which holds `null` if Ansible refuses it.
# The present answers are those of ansible-core 2.19.15 (`pip install ansible-core`).
set -eu
cd "$(dirname "$0")"
command -v ansible-inventory >/dev/null
export ANSIBLE_INVENTORY_UNPARSED_FAILED=true
for inventory in *.ini *.yml; do
  ansible-inventory --inventory "$inventory" --list >"$inventory.json" 2>/dev/null || echo null >"$inventory.json"
done
npx biome format --write .
