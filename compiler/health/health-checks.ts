import { NODE_DOWN_CHECKS, STALLED_WORK_CHECKS } from './alert-only-checks.ts';
import { BACKEND_CHECKS } from './backend-checks.ts';
import { CLUSTER_CHECKS } from './cluster-checks.ts';
import { FRONTEND_CHECKS } from './frontend-checks.ts';
import type { FactsBySubject, HealthCheck, HealthSubject, Trouble } from './health-check.ts';

/** Every trouble of a running cluster that this program knows, in the order of the manual. */
export const HEALTH_CHECKS: readonly HealthCheck[] = [
  ...FRONTEND_CHECKS,
  ...BACKEND_CHECKS,
  ...CLUSTER_CHECKS,
  ...NODE_DOWN_CHECKS,
  ...STALLED_WORK_CHECKS,
];

const checksOf = (subject: HealthSubject): readonly HealthCheck[] =>
  HEALTH_CHECKS.filter(check => check.subject === subject);

export interface JudgedCheck extends Trouble {
  readonly check: HealthCheck;
}

/** Runs all checks of this subject, and returns those that find something. */
export const judgeHealth = <S extends HealthSubject>(subject: S, facts: FactsBySubject[S]): JudgedCheck[] =>
  checksOf(subject).flatMap(check => {
    // The check has this subject, so it takes these facts.
    const judge = check.judge as ((own: FactsBySubject[S]) => Trouble | null) | undefined;
    const trouble = judge?.(facts) ?? null;
    return trouble === null ? [] : [{ ...trouble, check }];
  });

/** Returns the names of the metrics that the checks read of this kind of node. */
export const healthMetricNames = (kind: 'fe' | 'be'): string[] => [
  ...new Set(checksOf(kind).flatMap(({ metricNames = [] }) => metricNames)),
];

const SETTING_DEFAULTS: Readonly<Record<string, number>> = Object.assign(
  {},
  ...HEALTH_CHECKS.map(one => one.settingDefaults),
);

/** Returns the names of the settings that the checks read of this kind of node. */
export const healthSettingNames = (kind: 'fe' | 'be'): string[] => [
  ...new Set(checksOf(kind).flatMap(({ settingDefaults = {} }) => Object.keys(settingDefaults))),
];

export const defaultHealthSetting = (name: string): number => SETTING_DEFAULTS[name] ?? Number.NaN;

/** Returns the number in a setting's text, or StarRocks' default if the text is absent or no number. */
export function healthSettingValue(name: string, text: string | undefined): number {
  const value = Number.parseInt(text ?? '', 10);
  return Number.isNaN(value) ? defaultHealthSetting(name) : value;
}

/** The names that `accept_warnings` takes. */
export const ACCEPTABLE_CHECK_NAMES: readonly string[] = HEALTH_CHECKS.flatMap(({ name, warnsWhen }) =>
  warnsWhen === undefined ? [] : name,
);
