import { expect } from 'vitest';
import { $ } from 'zx';
import type { RunReport } from '#deploy/report/run-report.ts';
import { program } from '../program.ts';
import { becomes, problemsOf } from './cluster.ts';
import { type LabCluster, QUICK_TABLET_REPAIR } from './lab-cluster.ts';

export const HOME = '/opt/starrocks-ha';
export const META = `${HOME}/data/fe/meta`;

/** With these, BEs report and get their replicas soon, and those of the stand-in can be ahead of an FE. */
export const RECOVERY_DEFAULTS = {
  fe_conf: QUICK_TABLET_REPAIR,
  be_conf: { report_tablet_interval_seconds: '10' },
  fe_env: { STANDIN_TABLETS_ON_DISK: 'kept' },
};

/** Runs `npm run repair -- WORDS --yes --json` in the clone. */
export async function repairIn({ project }: LabCluster, words: string): Promise<RunReport> {
  const all = [
    ...program(),
    ...words.split(' '),
    '--identity',
    project.keepKey(),
    '--yes',
    '--json',
  ];
  const { stdout, stderr } = await $({
    cwd: project.folder,
    nothrow: true,
    quiet: true,
    env: { ...process.env, ...project.env },
  })`${process.execPath} ${all}`;
  expect(stdout, stderr).not.toBe('');
  return JSON.parse(stdout);
}

export const commandIn = (hint = ''): string =>
  /`npm run repair -- (recover [^`]+)`/.exec(hint)?.[1] ?? '';

/** Returns the command that `plan` advises with this code, once the old leader has given up. */
export async function advisedRecoveryOf(
  cluster: LabCluster,
  code = 'E_MAJORITY_LOST',
): Promise<string> {
  let words = '';
  await becomes(async () => {
    words = commandIn(
      (await repairIn(cluster, 'plan')).problems.find(one => one.code === code)?.hint,
    );
    return words === ''
      ? [`no ${code}`]
      : problemsOf(await repairIn(cluster, `${words} --dry-run`));
  }, []);
  return words;
}
