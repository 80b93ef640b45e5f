/*
 * A run without `--hosts` also restarts healthy nodes, or deploys every change that waits. So advice for the trouble of
 * a node names that node. Advice that edits cluster.yaml stays as it is, because a merge deploys everything.
 */

import { wordsOfSpelledCommand } from '#compiler/base/command-text.ts';
import {
  type Advice,
  anyOf,
  command,
  type Remedy,
  type RemedyPlace,
  wordsOfRemedy,
} from '#compiler/base/way-out.ts';
import { compareAddresses } from '#compiler/contract/address.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { mayReleaseChangeWait } from '../due/now/what-runs-now.ts';
import type { Deviation } from '../verify/deviation.ts';
import { type ClusterView, wasNodeNeverDeployed } from '../world/cluster-view.ts';
import { isDown } from '../world/nodes/node-state.ts';
import { allServicesOf } from '../world/nodes/placement.ts';
import { placeOfNode } from '../world/refusal.ts';
import { nodeKey } from '../world/world.ts';
import { pendingVersionChange } from './releases/release-turns.ts';

const REPAIR_VERBS = ['deploy', 'start', 'restart', 'register'] as const;
type RepairVerb = (typeof REPAIR_VERBS)[number];

/** A machine, or one service on it. */
type Place = RemedyPlace & { readonly host: string };

/** Returns the advice with its commands limited to the troubled places, as far as that cures them. */
export function limitAdvice(view: ClusterView, advice: Advice, troubled: readonly Place[]): Advice {
  let { hint } = advice;
  let changesRelease = false;

  const limitRemedy = (remedy: Remedy): Remedy => {
    const verb = REPAIR_VERBS.find(name => 'run' in remedy && remedy.run === name);
    if (verb === undefined || remedy.host !== undefined) return remedy;

    // Where a hint has only the word "deploy", it means the whole deploy.
    const quoted = findQuotedCommand(advice.hint, remedy);
    if (quoted === undefined && verb !== 'start') return remedy;

    // A release changes on all machines or on none.
    if (
      verb === 'deploy' &&
      troubled.length > 0 &&
      pendingVersionChange(view) !== null &&
      !mayReleaseChangeWait(view)
    ) {
      changesRelease = true;
      return remedy;
    }

    const place = {
      ...selectionOf(view, placesToRepair(view, verb, troubled)),
      ...(remedy.service && { service: remedy.service }),
    };
    if (quoted !== undefined) hint = hint.replaceAll(quoted, () => command(verb, place).text);
    return { ...remedy, ...place };
  };

  const ways_out = advice.ways_out.map(way =>
    way.some(remedy => 'edit' in remedy) ? way : way.map(limitRemedy),
  );
  const sideEffect = pendingVersionChange(view)?.isOfCanaryOnly
    ? 'changes the release of the canary'
    : `brings ${view.desired.version} to all nodes`;
  return anyOf({ hint, ways_out }, changesRelease ? `That deploy also ${sideEffect}.` : null);
}

function findQuotedCommand(hint: string, remedy: Remedy): string | undefined {
  const words = wordsOfRemedy(remedy)?.join(' ');
  return hint
    .match(/`[^`]+`/g)
    ?.find(quoted => wordsOfSpelledCommand(quoted.slice(1, -1))?.join(' ') === words);
}

function placesToRepair(
  view: ClusterView,
  verb: RepairVerb,
  troubled: readonly Place[],
): readonly Place[] {
  const downNodes = [...view.frontends, ...view.backends].filter(
    node =>
      isDown(node) &&
      node.machine !== null &&
      !node.host.maintenance &&
      !wasNodeNeverDeployed(node),
  );
  const startable = downNodes
    .filter(node => verb === 'deploy' || node.container !== null)
    .map(placeOfNode);

  // A run waits for a leader, and an election may need every FE.
  const needsFrontends = view.rows === null && (verb === 'start' || verb === 'deploy');
  const frontends = needsFrontends
    ? startable.filter(({ service }) => service === 'starrocks-fe')
    : [];
  if (verb !== 'start') return troubled.length === 0 ? [] : [...troubled, ...frontends];

  // A node that runs waits for others.
  const own = startable.filter(place => troubled.some(trouble => includesPlace(trouble, place)));
  return own.length > 0 ? [...own, ...frontends] : frontends.length > 0 ? frontends : startable;
}

const includesPlace = (outer: Place, inner: Place): boolean =>
  outer.host === inner.host && (outer.service === undefined || outer.service === inner.service);

/** Returns the narrowest `--hosts` and `--service` that include these places. */
function selectionOf({ desired }: ClusterView, places: readonly Place[]): RemedyPlace {
  const hosts = [...new Set(places.map(({ host }) => host))].sort(compareAddresses);
  const [service, ...otherServices] = new Set<ServiceName | undefined>(
    places.map(place => place.service),
  );
  return {
    ...(hosts.length > 0 && hosts.length < desired.hosts.length && { host: hosts.join(',') }),
    ...(service !== undefined && otherServices.length === 0 && { service }),
  };
}

interface AdvisedTrouble {
  /** `address/service`, the address of a machine, or anything else for the cluster. */
  readonly node: string | null;
  readonly advice: Advice;
}

/** Returns the advice of each trouble, limited to its node. Nodes with the same advice share one command. */
export function limitAdviceOfTroubles(
  view: ClusterView,
  troubles: readonly AdvisedTrouble[],
): Advice[] {
  const placesByKey = new Map<string | null, Place>(
    view.desired.hosts.flatMap(host => [
      [host.address, { host: host.address }] as const,
      ...allServicesOf(host).map(
        ({ name }) => [nodeKey(host.address, name), { host: host.address, service: name }] as const,
      ),
    ]),
  );
  // The first deploy of a node is the very change that waits, and other machines have a part in it.
  const newNodes = [...view.frontends, ...view.backends].filter(wasNodeNeverDeployed);
  const newNodeKeys = new Set<string | null>(newNodes.map(({ key }) => key));

  const placesByHint = new Map(
    [...Map.groupBy(troubles, ({ advice }) => advice.hint)].map(([hint, alike]) => [
      hint,
      alike.flatMap(({ node }) => (newNodeKeys.has(node) ? [] : (placesByKey.get(node) ?? []))),
    ]),
  );
  return troubles.map(({ node, advice }) =>
    newNodeKeys.has(node) ? advice : limitAdvice(view, advice, placesByHint.get(advice.hint) ?? []),
  );
}

/** Does the same for the findings of a run. */
export function withLimitedAdvice(view: ClusterView, findings: readonly Deviation[]): Deviation[] {
  const troubles = findings.map(({ node, hint, ways_out = [] }) => ({
    node,
    advice: { hint, ways_out },
  }));
  const advice = limitAdviceOfTroubles(view, troubles);
  return findings.map((finding, index) =>
    finding.ways_out === undefined ? finding : { ...finding, ...advice[index] },
  );
}
