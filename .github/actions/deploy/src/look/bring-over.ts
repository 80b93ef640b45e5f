import type { InventoryByAddress, RunningNode } from '../machine/machine-seen.ts';
import type { ClusterSurvey } from '../starrocks/cluster-seen.ts';
import { leaderRow } from '../world/row.ts';

/**
 * Returns the steps that move nodes without a container into containers, on the same data; [] if there are no such
 * nodes. The program leaves these steps to the user, because each machine stops for a minute.
 */
export function containerMigrationSteps({ asked, frontends }: ClusterSurvey, machines: InventoryByAddress): string[] {
  const plain = Object.entries(machines).flatMap(([address, one]) => {
    const nodes = one.known ? one.value.nodes.filter(({ container }) => container === null) : [];
    return nodes.length === 0 ? [] : [{ address, nodes }];
  });
  if (plain.length === 0) return [];
  const leader = leaderRow(frontends)?.host;
  const last = plain.toSorted((a, b) => Number(a.address === leader) - Number(b.address === leader));
  return [
    `Write its cluster.yaml with \`npm run import -- --from ${asked}\`, then run \`npm run compile\` and \`npm run trust\`.`,
    'Install Docker Engine on the machines: `npm run doctor` says what else is missing.',
    `Go on with one machine after the other, the leader's last: ${last.map(({ address }) => address).join(', ')}.`,
    `Stop StarRocks there for good: ${[...new Set(plain.flatMap(({ nodes }) => nodes.map(stopCommand)))].join('; ')}.`,
    'Run `npm run deploy -- --hosts ADDRESS`. It starts containers on the same data.',
    `Look again before you go on to the next machine: \`npm run look -- ${asked}\` must say that all run.`,
  ];
}

/** `stop_be.sh` kills a BE at once without `-g`. */
function stopCommand({ unit, home, kind }: RunningNode): string {
  if (unit !== '') return `\`sudo systemctl disable --now ${unit}\``;
  return `\`${home}/bin/stop_${kind}.sh${kind === 'fe' ? '' : ' -g'}\``;
}
