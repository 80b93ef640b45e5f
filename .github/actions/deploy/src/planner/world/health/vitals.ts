/** Works out which facts a run has to read of running nodes for the health checks, and what their settings show. */

import { knownValue } from '#compiler/contract/known-or-unknown.ts';
import { USER_CONF_SECTION_HEADING } from '#compiler/emit/conf.ts';
import { healthSettingNames } from '#compiler/health/health-checks.ts';
import { type ClusterNode, type ClusterView, observedReleases } from '../cluster-view.ts';
import { parseCompiledConf } from '../conf-values.ts';
import { type ConfTexts, confOf, type RunningSettings } from '../setting-drift.ts';
import type { NodeVitals, World } from '../world.ts';

/**
 * Returns the keys of `fe_conf` or `be_conf` that this node should know. Keys in capitals are for its start script. A
 * node that still runs another release cannot tell which keys the declared one has.
 */
export function declaredConfKeys({ desired }: ClusterView, node: ClusterNode, { declaredText }: ConfTexts): string[] {
  if (observedReleases(node).told !== desired.version) return [];
  const lines = confOf(node, declaredText).split(USER_CONF_SECTION_HEADING)[1] ?? '';
  return [...parseCompiledConf(lines, {}).keys()].filter(key => /^[a-z]/.test(key));
}

export const servesTls = (node: ClusterNode, { deployedText }: ConfTexts): boolean =>
  Boolean(parseCompiledConf(confOf(node, deployedText), {}).get('ssl_keystore_location'));

/**
 * Returns for each node the settings that health checks read: as it reports them, or else as its conf file has them. An
 * FE lists all its settings, so that also shows the keys that it does not know.
 */
export function vitalsFromSettings(
  v: ClusterView,
  files: ConfTexts,
  running: RunningSettings,
): NonNullable<World['vitals_by_node']> {
  const ofNode = (node: ClusterNode): NodeVitals => {
    const answer = running[node.key];
    const listed = answer?.known === true ? answer.value : undefined;
    const conf = parseCompiledConf(confOf(node, files.deployedText), {});
    const settings = healthSettingNames(node.service.kind).flatMap(name => {
      const value = listed?.find(one => one.name === name)?.value ?? conf.get(name);
      return value === undefined ? [] : [[name, value] as const];
    });
    if (listed === undefined || node.service.kind === 'be') return { settings: Object.fromEntries(settings) };
    const isListed = (key: string) => listed.some(({ name, aliases }) => name === key || aliases.includes(key));
    const unknown = declaredConfKeys(v, node, files).filter(key => !isListed(key));
    return { settings: Object.fromEntries(settings), unknown_conf_keys: knownValue(unknown) };
  };
  return Object.fromEntries([...v.frontends, ...v.backends].map(node => [node.key, ofNode(node)]));
}
