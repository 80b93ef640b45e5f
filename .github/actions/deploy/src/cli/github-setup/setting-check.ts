import { DeployError } from '../../base/error.ts';
import { type CheckFix, type MachineCheck, NO_FIX } from '../../diagnose/machine-checks.ts';
import { GITHUB } from '../../report/doctor-report.ts';

/** A level, a clause that continues the name of the setting, and another fix than the usual one. */
export type SettingJudgement = readonly [
  level: MachineCheck['level'],
  seen: string,
  fix?: CheckFix,
];

/** Checks one setting. If GitHub does not show it, the result is unknown, and still has the fix. */
export async function checkSetting(
  check: string,
  usualFix: CheckFix,
  judge: () => Promise<SettingJudgement>,
): Promise<MachineCheck> {
  const [level, seen, fix = usualFix] = await judge().catch((error): SettingJudgement => {
    if (!(error instanceof DeployError)) throw error;
    return ['unknown', `could not be read with this token. ${error.problem.message}`];
  });
  return { host: GITHUB, check, level, seen, fix: level === 'ok' ? NO_FIX : fix };
}
