import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { LOAD_FILTER_LINE } from '#deploy/planner/world/firewall/filter-advice.ts';

/** An `nft` that keeps the rules in a file. The machines of a sandbox share this computer's network, which no test may filter. */
const NFT = `#!/bin/sh
case $* in
  '-f -') exec cat >"$HOME/machine/nftables" ;;
  *'list table '*) exec cat "$HOME/machine/nftables" ;;
  'delete table '*) exec rm "$HOME/machine/nftables" ;;
  *) exit 64 ;;
esac
`;

/** Nor do the machines have this computer's addresses and connections. */
const SILENT = '#!/bin/sh\n';

/** Gives a machine of the sandbox all that a packet filter needs. That filter refuses no packet. */
export function playPacketFilter(folder: string, bin: string): void {
  for (const [name, text] of Object.entries({ nft: NFT, ip: SILENT, ss: SILENT }))
    writeFileSync(join(bin, name), text, { mode: 0o755 });

  mkdirSync(join(folder, 'machine/etc/default'), { recursive: true });
  writeFileSync(join(folder, 'machine/etc/default/docker'), `${LOAD_FILTER_LINE}\n`);
}
