/** Works out which facts a run has to read of running nodes for the health checks, and what their settings show. */

import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import { MANY_CONNECTIONS_OF_A_USER } from '#compiler/health/frontend-checks.ts';
import { DOES_NOT_APPLY, type NodeFacts, sampleValue } from '#compiler/health/health-check.ts';
import { healthSettingNames } from '#compiler/health/health-checks.ts';
import { declaredReleaseOf } from '../canary/canary.ts';
import { type ClusterNode, type ClusterView, observedReleases } from '../cluster-view.ts';
import { isAnswering } from '../nodes/node-state.ts';
import type { ConfTexts } from '../settings/conf-sources.ts';
import { parseCompiledConf } from '../settings/parse-conf.ts';
import { confOf, type RunningSettings } from '../settings/setting-drift.ts';
import { isAtConnectionLimit, type NodeVitals, type World } from '../world.ts';

/**
 * Returns the keys of `fe_conf` or `be_conf` that this node should know. Keys in capitals are for its start script. A
 * node that still runs another release cannot tell which keys the declared one has.
 */
export function declaredConfKeys(
  { desired }: ClusterView,
  node: ClusterNode,
  { declaredText }: ConfTexts,
): string[] {
  if (observedReleases(node).reported !== declaredReleaseOf({ desired }, node)) return [];

  const lines = confOf(node, declaredText).split(USER_CONF_SECTION_HEADING)[1] ?? '';
  return [...parseCompiledConf(lines, {}).keys()].filter(key => /^[a-z]/.test(key));
}

export const servesTls = (node: ClusterNode, { deployedText }: ConfTexts): boolean =>
  Boolean(parseCompiledConf(confOf(node, deployedText), {}).get('ssl_keystore_location'));

/**
 * Whether to ask this FE for its connections. It collects those of all FEs, and waits 10 s for one that is cut off. So
 * while an FE is away, only an FE with enough connections to reach a user's default limit is asked.
 */
export function shouldListConnections(
  view: ClusterView,
  { key }: ClusterNode,
  metrics: NodeFacts['metrics'],
): boolean {
  if (view.rows === null || isAtConnectionLimit(view.world, key)) return false;

  const areAllUp =
    view.rows.frontends.every(row => row.alive) &&
    view.frontends.every(node => node.row === null || isAnswering(node));
  if (areAllUp) return true;

  const total = sampleValue(metrics, 'starrocks_fe_connection_total');
  return total !== DOES_NOT_APPLY && total.known && total.value >= MANY_CONNECTIONS_OF_A_USER;
}

/**
 * Returns for each node the settings that health checks read: as it reports them, or else as its conf file has them. An
 * FE lists all its settings, so that also shows the keys that it does not know.
 */
export function vitalsFromSettings(
  view: ClusterView,
  files: ConfTexts,
  running: RunningSettings,
): NonNullable<World['vitals_by_node']> {
  const vitalsOf = (node: ClusterNode): NodeVitals => {
    const answer = running[node.key];
    const listed = answer?.known === true ? answer.value : undefined;
    const conf = parseCompiledConf(confOf(node, files.deployedText), {});
    const settings = healthSettingNames(node.service.kind).flatMap(name => {
      const value = listed?.find(setting => setting.name === name)?.value ?? conf.get(name);
      return value === undefined ? [] : [[name, value] as const];
    });
    if (listed === undefined || node.service.kind === 'be')
      return { settings: Object.fromEntries(settings) };

    const isListed = (key: string) =>
      listed.some(({ name, aliases }) => name === key || aliases.includes(key));
    const unknownKeys = declaredConfKeys(view, node, files).filter(key => !isListed(key));
    return { settings: Object.fromEntries(settings), unknown_conf_keys: knownValue(unknownKeys) };
  };

  return Object.fromEntries(
    [...view.frontends, ...view.backends].map(node => [node.key, vitalsOf(node)]),
  );
}
