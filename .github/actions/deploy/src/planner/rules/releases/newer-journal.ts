import { type ClusterView, isSelectedAndReachable } from '../../world/cluster-view.ts';
import type { Operation } from '../../world/operation.ts';
import type { SettingsOverriddenForUpgrade } from '../../world/releases/upgrade-overrides.ts';
import { type Rule, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep } from '../step-builders.ts';
import { frontendsWithoutNewImage } from './metadata-image.ts';
import { pendingVersionChange, readsNewerJournal } from './release-turns.ts';

/*
 * After a rollback to an older series, the journal has entries of the newer one, which the FEs skip. They must go on
 * skipping them until an image has replaced these entries, even if that is long after the rollback.
 */

/** Whether the FEs skip the entries of a newer series, and a newer FE may still lead or no image has replaced them. */
export function mustStillReadNewerJournal(view: ClusterView): boolean {
  const frontends = view.frontends.filter(readsNewerJournal);
  if (frontends.length === 0) return false;

  return (
    pendingVersionChange(view) !== null ||
    frontendsWithoutNewImage(view, frontends, 'after').length > 0
  );
}

/** Returns the settings that the leader runs with, except for the skipping that an earlier rollback has left on. */
export function ownSettingsOfLeader(view: ClusterView): SettingsOverriddenForUpgrade | undefined {
  const settings = view.world.upgrade_overrides_by_fe[view.rows?.leader ?? ''];
  if (settings === undefined || !view.frontends.some(readsNewerJournal)) return settings;

  return { ...settings, metadata_ignore_unknown_operation_type: 'false' };
}

/** Ends the skipping once the image is there, if an earlier run has restored the other settings without one. */
export const stopReadingNewerJournalRule: Rule = view => {
  const frontends = view.frontends.filter(
    node => readsNewerJournal(node) && isSelectedAndReachable(node),
  );
  const switches = ownSettingsOfLeader(view);
  if (frontends.length === 0 || switches === undefined || mustStillReadNewerJournal(view))
    return null;

  const reason = 'an image has replaced the journal entries of the newer release';
  const title = 'stop skipping unknown journal entries';

  const reportedSettings = Object.values(view.world.upgrade_overrides_by_fe);
  if (
    reportedSettings.some(settings => settings.metadata_ignore_unknown_operation_type === 'true')
  ) {
    const operations: Operation[] = [{ kind: 'sql', statement: { kind: 'setSwitches', switches } }];
    return runStepsDecisionOrNull(title, [machineStep(null, 'resume', reason, operations)]);
  }

  const emptyRecord = {
    switches: null,
    unhealthy_tablets_before: null,
    reads_newer_journal: false,
  };
  const steps = frontends.map(node =>
    nodeStep(node, 'note', reason, [
      { kind: 'writeRecord', name: 'switches', host: node.host.address, value: emptyRecord },
    ]),
  );
  return runStepsDecisionOrNull(title, steps);
};
