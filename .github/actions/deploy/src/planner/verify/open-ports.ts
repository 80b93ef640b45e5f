import type { ClusterView } from '../world/cluster-view.ts';
import { callersText } from '../world/firewall/filter-advice.ts';
import {
  callersOfNodePorts,
  describePowers,
  describeProxyFirst,
  latestFirst,
  lineOfOffer,
  type Offer,
  offerFor,
} from '../world/firewall/offers.ts';
import {
  connectedOutsidersOf,
  installedFilters,
  isFirewallUndecided,
  keptCallers,
  type OutsideCaller,
  outsidersAmong,
} from '../world/firewall/wanted-filters.ts';
import type { Deviation } from './deviation.ts';

/** Asks for a decision if the filters leave more open than cluster.yaml says, so that no client is locked out. */
export const undecidedPortDeviations = (view: ClusterView): Deviation[] => [
  ...watchedPortDeviations(view),
  ...keptCallerDeviations(view),
];

const QUESTION = {
  kind: 'ports-undecided',
  severity: 'warning',
  needs_decision: true,
  node: null,
} as const;

/** These callers work today, so the line may be as long as a cluster of Spark is. More are a crowd. */
const MAX_LISTED_USERS = 32;

/** The cluster has run without a filter. */
function watchedPortDeviations(view: ClusterView): Deviation[] {
  const filters = [...installedFilters(view)];
  const openPorts = [...new Set(filters.flatMap(([, { filter }]) => filter.watched))].sort(
    (a, b) => a - b,
  );
  if (!isFirewallUndecided(view) || openPorts.length === 0) return [];

  const isOpen = ({ port }: OutsideCaller): boolean => openPorts.includes(port);
  const outsiders = latestFirst(
    filters.map(([address, { seen }]) => [
      ...connectedOutsidersOf(view, address),
      ...outsidersAmong(view, address, seen),
    ]),
  ).filter(isOpen);
  const seenText =
    outsiders.length === 0
      ? 'No outsider has been seen there yet'
      : `Seen there: ${callersText(outsiders)}`;

  const scanners = callersOfNodePorts(
    filters.flatMap(([address, { refused }]) => outsidersAmong(view, address, refused)),
  );
  const users = outsiders.filter(({ address }) => !scanners.has(address));
  const leftOut = outsiders.filter(({ address }) => scanners.has(address));
  const hint = [
    ...describeDecision(view, offerFor(view, users)),
    ...(leftOut.length === 0
      ? []
      : [`Left out, because they have also tried ports of nodes: ${callersText(leftOut, 3)}.`]),
    ...(filters.some(([, { is_full }]) => is_full)
      ? ['A list of callers is full, so some of yours may be missing.']
      : []),
  ];

  return [
    {
      ...QUESTION,
      expected: '`firewall` in cluster.yaml',
      found: `open ports: ${openPorts.join(', ')}`,
      message: `Everybody still reaches the ports ${openPorts.join(', ')} without a login, because loaders and readers may need them. ${seenText}.`,
      hint: hint.join(' '),
    },
  ];
}

function describeDecision(view: ClusterView, offer: Offer): string[] {
  if (offer.size > MAX_LISTED_USERS)
    return [
      'Write the networks of your loaders under `firewall.loaders` in cluster.yaml, and those of your readers under `firewall.allow`. A deploy then closes the ports to all others. `firewall: false` opens all ports.',
    ];

  return [
    ...describeProxyFirst(view, offer),
    `Check who needs them, write one of two lines into cluster.yaml, and deploy. ${lineOfOffer(view, offer)} closes them to all others. \`firewall: false\` opens all ports.`,
    ...describePowers(view, offer),
  ];
}

/** Computers in `allow` were using ports of nodes when the cluster was updated from 0.12.0. */
function keptCallerDeviations(view: ClusterView): Deviation[] {
  const kept = keptCallers(view);
  if (kept.length === 0) return [];

  const offer: Offer = new Map(kept.map(({ address }) => [address, 'trusted']));
  return [
    {
      ...QUESTION,
      expected: '`firewall.trusted` in cluster.yaml',
      found: `callers of the nodes' ports: ${callersText(kept)}`,
      message: `\`firewall.allow\` no longer opens the ports that only nodes use. They stay open to ${callersText(kept)}, who used them at the update.`,
      hint: [
        `For a broker, another cluster, or the NAT or tunnel address of one of your machines, write ${lineOfOffer(view, offer)} into cluster.yaml, and deploy.`,
        ...describePowers(view, offer),
        view.desired.firewall?.trusted === undefined
          ? 'To close those ports, write `trusted: []` under `firewall`.'
          : 'To close those ports to a computer, deploy once with an `allow` that leaves it out.',
      ].join(' '),
    },
  ];
}
