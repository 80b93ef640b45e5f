import { type KnownOrUnknown, knownValue, NOT_READ } from '../base/known-or-unknown.ts';
import { NODE_DOWN_CHECKS, STALLED_WORK_CHECKS } from './alert-only-checks.ts';
import { BACKEND_CHECKS } from './backend-checks.ts';
import { WORSE_CANARY } from './canary-check.ts';
import { CLUSTER_CHECKS } from './cluster-checks.ts';
import { CRASH_CHECKS } from './crash-checks.ts';
import { FRONTEND_CHECKS } from './frontend-checks.ts';
import type {
  FactsBySubject,
  FrontendFacts,
  HealthCheck,
  HealthSubject,
  NodeFacts,
  StoppedLoad,
  StoppedView,
  Trouble,
} from './health-check.ts';
import { acceptedLoadNames, acceptedViewNames, STOPPED_LOAD, STOPPED_VIEW } from './load-check.ts';
import { MOUNT_CHECKS } from './mount-checks.ts';
import { OBJECT_STORAGE_CHECKS } from './object-storage-checks.ts';
import { RECOVERY_CHECKS } from './recovery-checks.ts';
import { holdsFor } from './storage-modes.ts';

/** Every trouble of a running cluster that this program knows, in the order of the manual. */
export const HEALTH_CHECKS: readonly HealthCheck[] = [
  ...FRONTEND_CHECKS,
  ...RECOVERY_CHECKS,
  ...BACKEND_CHECKS,
  ...CRASH_CHECKS,
  WORSE_CANARY,
  ...MOUNT_CHECKS,
  ...CLUSTER_CHECKS,
  ...OBJECT_STORAGE_CHECKS,
  STOPPED_LOAD,
  STOPPED_VIEW,
  ...NODE_DOWN_CHECKS,
  ...STALLED_WORK_CHECKS,
];

export const alertNameOf = ({ alert }: HealthCheck): string | undefined =>
  alert?.({ metricSelector: () => '', lowestSettingValue: () => 0, acceptedWarnings: [] }).name;

const checksOf = (subject: HealthSubject): readonly HealthCheck[] =>
  HEALTH_CHECKS.filter(check => check.subject === subject);

export interface JudgedCheck extends Trouble {
  readonly check: HealthCheck;
}

/**
 * Runs all checks of this subject, and returns those that find something.
 * @param cluster decides which checks hold; by default one with BEs
 */
export const judgeHealth = <S extends HealthSubject>(
  subject: S,
  facts: FactsBySubject[S],
  cluster: Parameters<typeof holdsFor>[1] = {},
): JudgedCheck[] =>
  checksOf(subject).flatMap(check => {
    if (!holdsFor(check.modes, cluster)) return [];

    // The check has this subject, so it takes these facts.
    const judge = check.judge as ((facts: FactsBySubject[S]) => Trouble | null) | undefined;
    const trouble = judge?.(facts) ?? null;
    return trouble === null ? [] : [{ ...trouble, check }];
  });

/** Returns a finding for each stopped load, except those that `accept_warnings` names. */
export function judgeLoads(
  loads: KnownOrUnknown<readonly StoppedLoad[]>,
  acceptedWarnings: readonly string[],
): JudgedCheck[] {
  if (!loads.known) return judgeHealth('load', loads);

  const accepted = acceptedLoadNames(acceptedWarnings);
  return loads.value.flatMap(load =>
    accepted.includes(load.name) ? [] : judgeHealth('load', knownValue(load)),
  );
}

/** The same for materialized views. */
export function judgeViews(
  views: KnownOrUnknown<readonly StoppedView[]>,
  acceptedWarnings: readonly string[],
): JudgedCheck[] {
  if (!views.known) return judgeHealth('view', views);

  const accepted = acceptedViewNames(acceptedWarnings);
  return views.value.flatMap(view =>
    accepted.includes(view.name) ? [] : judgeHealth('view', knownValue(view)),
  );
}

/** Returns the names of the metrics that the checks read of this kind of node. */
export const healthMetricNames = (kind: 'fe' | 'be'): string[] => [
  ...new Set(checksOf(kind).flatMap(({ metricNames = [] }) => metricNames)),
];

const SETTING_DEFAULTS: Readonly<Record<string, number>> = Object.assign(
  {},
  ...HEALTH_CHECKS.flatMap(check => [check.settingDefaults, check.leaderSettingDefaults]),
);

/** The settings that checks of other nodes read of the leader. */
export const LEADER_SETTING_NAMES: ReadonlySet<string> = new Set(
  HEALTH_CHECKS.flatMap(({ leaderSettingDefaults = {} }) => Object.keys(leaderSettingDefaults)),
);

/** Returns the names of the settings that the checks read of this kind of node. */
export const healthSettingNames = (kind: 'fe' | 'be'): string[] => [
  ...new Set(
    checksOf(kind).flatMap(({ settingDefaults = {}, switchNames = [] }) => [
      ...Object.keys(settingDefaults),
      ...switchNames,
    ]),
  ),
  ...(kind === 'fe' ? LEADER_SETTING_NAMES : []),
];

/** Throws for a setting that no check names. */
export function defaultHealthSetting(name: string): number {
  const value = SETTING_DEFAULTS[name];
  if (value === undefined) throw new Error(`no health check names the setting ${name}`);
  return value;
}

type SettingTexts = Readonly<Record<string, string>> | undefined;

/** Returns the `runningSettingValue` of a node, from its own settings and those of the leader. */
export const healthSettingReader =
  (nodeSettings: SettingTexts, leaderSettings: SettingTexts): NodeFacts['runningSettingValue'] =>
  name => {
    const settings = LEADER_SETTING_NAMES.has(name) ? leaderSettings : nodeSettings;
    return healthSettingValue(name, settings?.[name]);
  };

/** Returns the facts of an FE or BE of which nothing was read. A caller replaces those that it has. */
export const unreadNodeFacts = (address: string): FrontendFacts => ({
  address,
  runningSettingValue: defaultHealthSetting,
  disks: NOT_READ,
  cacheDisks: NOT_READ,
  crashes: NOT_READ,
  metrics: NOT_READ,
  unknownConfKeys: NOT_READ,
  journal: NOT_READ,
  sinceImage: NOT_READ,
  loginRefusal: NOT_READ,
  userConnections: NOT_READ,
  certificateDaysLeft: NOT_READ,
  leaderAddresses: NOT_READ,
  settingTexts: NOT_READ,
});

/** Returns the number in a setting's text, or StarRocks' default if the text is absent or no number. */
export function healthSettingValue(name: string, text: string | undefined): number {
  const value = Number.parseInt(text ?? '', 10);
  return Number.isNaN(value) ? defaultHealthSetting(name) : value;
}

/** The names that `accept_warnings` takes. */
export const ACCEPTABLE_CHECK_NAMES: readonly string[] = HEALTH_CHECKS.flatMap(
  ({ name, warnsWhen }) => (warnsWhen === undefined ? [] : name),
);
