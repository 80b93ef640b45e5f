import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, DEPLOY, type RemedyPhrase, way } from '#compiler/base/way-out.ts';
import { type ClusterView, type FeNode, isSelectedAndReachable } from '../../world/cluster-view.ts';
import { isCrashLooping, isFrontendWithoutMetadata } from '../../world/nodes/node-state.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import {
  removedSkipSettings,
  stopsSkippingEntries,
} from '../../world/settings/journal-skipping.ts';
import { askForImage, awaitImageOn, frontendsWithoutNewImage } from '../releases/metadata-image.ts';
import { pendingVersionChange } from '../releases/release-turns.ts';
import type { Rule } from '../rule.ts';

/*
 * A setting that skips journal entries stays until an image has replaced them. Without it, the FE would run on, and
 * crash at its next start. An FE that is down meanwhile starts in its old container, which still has the setting.
 */

const frontendsThatStopSkipping = (view: ClusterView): FeNode[] =>
  view.world.journal_skipping_by_fe === undefined
    ? []
    : view.frontends.filter(
        node => isSelectedAndReachable(node) && stopsSkippingEntries(view, node),
      );

const settingsRemovedFrom = (
  view: ClusterView,
  frontends: readonly FeNode[],
): ReadonlyMap<string, string> =>
  new Map(frontends.flatMap(node => removedSkipSettings(view, node)));

const namesOf = (settings: ReadonlyMap<string, string>): string =>
  joinWithAnd([...settings.keys()].map(name => `\`${name}\``));

function keepSettings(settings: ReadonlyMap<string, string>): RemedyPhrase {
  const lines = [...settings].map(
    ([name, value]) => `\`${name}: ${value.includes(',') ? `"${value}"` : value}\``,
  );
  return {
    text: `keep ${joinWithAnd(lines)} in \`fe_conf\``,
    remedies: [...settings].map(([name, value]) => ({
      edit: 'set',
      key: `fe_conf.${name}`,
      value,
    })),
  };
}

/** Has the leader write an image before an FE loses such a setting, be it by a restart or live. */
export const replaceSkippedEntriesRule: Rule = view => {
  const frontends = frontendsThatStopSkipping(view);
  if (frontends.length === 0) return null;

  const settings = settingsRemovedFrom(view, frontends);
  const request = askForImage(
    view,
    'skipping',
    `it must replace the entries that are skipped by ${namesOf(settings)}`,
  );
  if (request !== null) return request;

  const lackingImage = frontendsWithoutNewImage(view, frontends, 'skipping');
  if (lackingImage.length === 0) return null;

  const advice = way`Until the FEs write an image, ${keepSettings(settings)}, and ${DEPLOY}.`;
  return { ...awaitImageOn(view, lackingImage, 'the metadata'), advice };
};

/** An FE that joins starts with the declared settings, and replays the journal after the leader's image. */
export const replaceSkippedEntriesBeforeJoinRule: Rule = view =>
  view.frontends.some(isFrontendWithoutMetadata) ? replaceSkippedEntriesRule(view) : null;

/** Refuses to take such a setting from an FE that cannot get the image first. */
export function skippedEntriesProblems(view: ClusterView): Refusal[] {
  const frontends = frontendsThatStopSkipping(view);
  if (frontends.length === 0) return [];

  const settings = settingsRemovedFrom(view, frontends);
  const need = `cluster.yaml lacks ${namesOf(settings)} or a part of its value, but the FEs need it until an image has replaced the skipped journal entries.`;
  const removeLater = (when: string): Advice =>
    way`For now, ${keepSettings(settings)}, and ${DEPLOY}. Remove it ${when}.`;

  if (pendingVersionChange(view) !== null) {
    const message = `${need} At the same time, the release changes to ${view.desired.version}.`;
    return [
      planProblem(
        'E_VERSION_AND_MORE',
        null,
        message,
        removeLater('once all nodes have that release'),
      ),
    ];
  }

  const cannotRun = frontends.filter(node => node.container === null || isCrashLooping(node));
  if (cannotRun.length === 0) return [];

  const hosts = joinWithAnd(cannotRun.map(({ host }) => host.address));
  const message = `${need} No FE runs on ${hosts} that could take this image.`;
  return [planProblem('E_CANNOT_START', null, message, removeLater('once all FEs run'))];
}
