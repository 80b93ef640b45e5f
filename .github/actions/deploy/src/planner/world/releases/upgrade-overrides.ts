import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';

/**
 * Settings that a release change overrides for its duration, with the names of ADMIN SHOW FRONTEND CONFIG. Each FE has
 * its own values, in memory. All but the last control the tablet scheduler.
 */
export const UPGRADE_SETTING_NAMES = [
  'tablet_sched_max_scheduling_tablets',
  'tablet_sched_max_balancing_tablets',
  'tablet_sched_disable_balance',
  'tablet_sched_disable_colocate_balance',
  // Skip journal entries that only a newer release knows, instead of exiting with `UNKNOWN Operation Type`.
  'metadata_ignore_unknown_operation_type',
] as const;

export type SettingsOverriddenForUpgrade = Readonly<
  Record<(typeof UPGRADE_SETTING_NAMES)[number], string>
>;

export const areUpgradeSettingsEqual = (
  a: SettingsOverriddenForUpgrade,
  b: SettingsOverriddenForUpgrade,
): boolean => UPGRADE_SETTING_NAMES.every(key => a[key] === b[key]);

/** With this setting, the leader writes each image of the metadata itself. It is on while the FEs' releases differ. */
export const IMAGE_WRITER_SETTING = 'checkpoint_only_on_leader';

/** Whether the release has that setting. The leader of an older release writes every image itself. */
export const letsFollowersWriteImages = (release: string): boolean =>
  isAtLeast(release, FIRST_RELEASE_BY_FEATURE.followerWritesImage);
