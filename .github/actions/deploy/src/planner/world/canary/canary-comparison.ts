/** Makes one rating from the figures of all BEs and compute nodes. */

import { type KnownOrUnknown, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import { canaryConsent } from '#compiler/health/canary-check.ts';
import type { CanaryFacts } from '#compiler/health/health-check.ts';
import { type BeNode, type ClusterView, isComputeNode } from '../cluster-view.ts';
import { releaseOfContainer, withEarlierRating } from './canary.ts';
import { crashesSince, plannedStartMs } from './canary-figures.ts';
import type { CanaryComparison, NodeFigures, ProcessFigures } from './canary-types.ts';
import { type CanaryFinding, compareWithOthers } from './compare-canary.ts';

/** One node that is worse decides, even if another cannot be read. */
const RATINGS_BY_WEIGHT = ['worse', 'unknown', 'too-little-work'] as const;

const MOST_REASONS = 3;

/** Returns the members that are compared, and when the first node of the canary was last started on purpose. */
export function nodesToCompare(
  view: ClusterView,
  { version, hosts }: Canary,
): { readonly own: BeNode[]; readonly others: BeNode[]; readonly sinceMs: number } {
  const members = view.backends.filter(
    ({ host, row, container }) => !host.maintenance && (row !== null || container !== null),
  );
  const own = members.filter(
    node => hosts.includes(node.host.address) && releaseOfContainer(view, node) === version,
  );
  const starts = own.map(plannedStartMs).filter(Number.isFinite);

  return {
    own,
    others: members.filter(node => releaseOfContainer(view, node) !== version),
    sinceMs: starts.length === 0 ? 0 : Math.min(...starts),
  };
}

/** @param processes by `address/service`, for the nodes that answer */
export function compareCanary(
  view: ClusterView,
  canary: Canary,
  processes: ReadonlyMap<string, KnownOrUnknown<ProcessFigures>>,
): CanaryComparison {
  const { own, others, sinceMs } = nodesToCompare(view, canary);
  const figuresOf = (node: BeNode): NodeFigures => ({
    node: node.key,
    crashes: crashesSince(node, sinceMs),
    process: processes.get(node.key) ?? unknownWithReason('it does not answer'),
  });

  const findings = own.flatMap(node => {
    const peers = others.filter(other => isComputeNode(other) === isComputeNode(node));
    const found = compareWithOthers(figuresOf(node), peers.map(figuresOf), view.frontends.length);
    return found.map(finding => ({ ...finding, subject: node.key }));
  });
  const isAccepted = view.desired.accept_warnings?.includes(canaryConsent(canary.version)) === true;

  return {
    ...withEarlierRating(view, canary),
    ...weigh(own.length === 0 ? [IN_MAINTENANCE] : findings),
    ...(isAccepted && { accepted: true }),
    nodes: own.map(figuresOf),
    others: others.map(figuresOf),
  };
}

/** Says why the canary was worse before a run restarted it; [] if it was not, or is worse again. */
export const earlierRatingText = ({ verdict, was_worse }: CanaryComparison): string[] =>
  was_worse === undefined || verdict === 'worse'
    ? []
    : [`The canary was worse before a planned restart: ${was_worse.join(' ')}`];

type FindingAboutNode = CanaryFinding & { readonly subject: string };

const IN_MAINTENANCE: FindingAboutNode = {
  verdict: 'too-little-work',
  subject: 'The canary',
  predicate: 'is in maintenance',
};

function weigh(findings: readonly FindingAboutNode[]): Omit<CanaryFacts, 'version'> {
  const verdict =
    RATINGS_BY_WEIGHT.find(wanted => findings.some(finding => finding.verdict === wanted)) ??
    'no-difference';
  const reasons = findings
    .filter(finding => finding.verdict === verdict)
    .map(({ subject, predicate }) => `${subject} ${predicate}.`);
  return { verdict, reasons: reasons.slice(0, MOST_REASONS) };
}
