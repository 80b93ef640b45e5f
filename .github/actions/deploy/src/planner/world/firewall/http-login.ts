/** Says who would be locked out if the BEs of a running cluster asked for a login on their HTTP port. */

import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import type { BeNode, ClusterView } from '../cluster-view.ts';
import type { BeData } from '../disks/node-data.ts';
import type { ObservedMachine } from '../machines/observed-machine.ts';
import { memoize } from '../memoize.ts';
import { releaseAt } from '../releases/running-release.ts';

const dataOf = ({ machine, service }: BeNode): BeData | undefined => machine?.be[service.name];

const hasHttpLogin = (node: BeNode): boolean => dataOf(node)?.has_http_login === true;

export const doAllBackendsAskForLogin = ({ backends }: ClusterView): boolean =>
  backends.length > 0 && backends.every(hasHttpLogin);

export const recordedReadersOf = (node: BeNode): readonly string[] =>
  dataOf(node)?.readers_without_login ?? [];

/** Whether the BE gets the login at its next start, unless a deploy has noted a reader on its machine. */
export const awaitsDefaultLogin = (node: BeNode): boolean =>
  node.service.http_login === 'default' && !hasHttpLogin(node);

/** Returns the machine whose Prometheus needs a login for the BEs; undefined if none does. */
export const hostOfPrometheusWithLogin = memoize(
  ({ hosts }: ClusterJson): CompiledHost | undefined =>
    hosts.some(({ be }) => be.some(({ http_login }) => http_login !== undefined))
      ? hosts.find(({ tools = [] }) => tools.some(({ kind }) => kind === 'prometheus'))
      : undefined,
);

export const runsPrometheus = ({ containers }: ObservedMachine): boolean =>
  containers.some(({ service }) => service === 'starrocks-prometheus');

/** The leader checks each login. In an upgrade, the BEs get the new release first. */
const canFrontendsCheckLogins = ({ frontends }: ClusterView): boolean =>
  frontends.every(node => {
    const release = releaseAt(node);
    return !release || isAtLeast(release, FIRST_RELEASE_BY_FEATURE.beHttpLogin);
  });

/** Returns the addresses from which somebody reads the BEs' metrics, now or at an earlier run, and may have no login. */
export const readersWithoutLogin = memoize((view: ClusterView): readonly string[] => {
  const waiting = view.backends.filter(node => awaitsDefaultLogin(node) && node.row !== null);
  if (waiting.length === 0) return [];

  const readers = new Set(
    waiting.flatMap(node => [
      ...recordedReadersOf(node),
      ...(node.machine?.downloads ?? []).flatMap(({ address, port }) =>
        [node.service.ports.be_http_port, node.row?.http_port].includes(port) ? address : [],
      ),
    ]),
  );

  // A Prometheus that `monitoring` has moved or removed reads until the end of that deploy. Its password stays.
  const prometheus = hostOfPrometheusWithLogin(view.desired)?.address;
  for (const [address, machine] of view.machines) {
    const hasHadOurs = runsPrometheus(machine) || machine.metrics_login !== undefined;
    if (address !== prometheus && !hasHadOurs) continue;

    for (const own of [address, ...(machine.network?.addresses ?? [])]) readers.delete(own);
  }

  const hasLogin = view.machines.get(prometheus ?? '')?.metrics_login === 'created';
  if (prometheus !== undefined && !(hasLogin && canFrontendsCheckLogins(view)))
    readers.add(prometheus);
  return [...readers].sort(compareAddresses);
});
