import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { knowsLiveSettings } from '#compiler/releases/live-settings.ts';
import { isOfUnknownSeries, seriesOf } from '#compiler/releases/release-table.ts';
import { UPDATE_PROGRAM } from '#compiler/releases/unknown-series.ts';
import {
  isOverruled,
  metadataObstacle,
  newerPatchOrEndOfLifeNotice,
} from '#compiler/releases/upgrade-path.ts';
import { otherReleasesOf } from '../rules/releases/release-turns.ts';
import { upgradeWarnings } from '../rules/releases/upgrade.ts';
import type { ClusterView } from '../world/cluster-view.ts';
import { confPath } from '../world/settings/live-changes.ts';
import type { Step } from '../world/step.ts';
import type { World } from '../world/world.ts';

/** Returns what these steps risk or cost because this program lacks the facts about a release, one sentence each. */
export const unknownReleaseDangers = (view: ClusterView, steps: readonly Step[]): string[] => [
  ...overruledRollbackDangers(view, steps),
  ...restartForSettingDangers(view.desired, view.world, steps),
];

/**
 * Says in a review that the series is unknown, unless `rolloutDangers` does: for an upgrade to that series, or a restart
 * for a setting. A live plan has the sentence in its advice.
 */
export function unknownSeriesWarning(
  head: ClusterJson,
  world: World,
  steps: readonly Step[],
): string[] {
  if (!isOfUnknownSeries(head.version) || steps.length === 0) return [];

  const isMentioned =
    upgradeWarnings(head, world).length + restartForSettingDangers(head, world, steps).length > 0;
  return isMentioned ? [] : newerPatchOrEndOfLifeNotice(head.version);
}

function overruledRollbackDangers(view: ClusterView, steps: readonly Step[]): string[] {
  const { version, accept_warnings } = view.desired;
  const newestRelease = otherReleasesOf(view, view.frontends).at(-1);
  if (newestRelease === undefined || steps.every(({ action }) => action !== 'downgrade')) return [];

  const obstacle = metadataObstacle(newestRelease, version);
  if (obstacle === null || !isOverruled(obstacle, accept_warnings)) return [];

  return [
    `\`${obstacle.consent}\` in accept_warnings allows this rollback. If ${version} cannot read the metadata of ${newestRelease}, its FEs will not start.`,
  ];
}

function restartForSettingDangers(
  desired: ClusterJson,
  world: World,
  steps: readonly Step[],
): string[] {
  if (knowsLiveSettings(desired.version)) return [];

  const restartsForSetting = ({ action, host: address, service }: Step): boolean => {
    const host = desired.hosts.find(candidate => candidate.address === address);
    if (action !== 'restart' || host === undefined || service === null) return false;
    return world.change_texts_by_conf?.[`${address}/${confPath(host, service)}`] !== undefined;
  };
  if (!steps.some(restartsForSetting)) return [];

  const reason = `Every changed setting restarts nodes, because starrocks-ha does not know which ones StarRocks ${seriesOf(desired.version)} can change while it runs.`;
  return [isOfUnknownSeries(desired.version) ? `${reason} ${UPDATE_PROGRAM}` : reason];
}
