import { expect, it } from 'vitest';
import { probesForDiagnosis } from '#deploy/diagnose/evidence.ts';
import { diagnoseRun, probeForDiagnosisEarly } from '#deploy/run/health/probe-machines.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import { newRunState, type RunOptions } from '#deploy/run/run-state.ts';
import { desired, FE, worldWith } from '../../diagnose/sick.ts';

const SECRET = 'correct horse battery staple';

const world = worldWith(FE, {});

const optionsOf = (mode: string) =>
  ({ mode, desired: { cluster: desired }, secrets: [SECRET] }) as unknown as RunOptions;

function machinesThatLog(line: string): ClusterMachines {
  const answer = (address: string): string => {
    const texts = (probesForDiagnosis(desired, world).get(address) ?? []).map(({ kind }) =>
      kind === 'log' ? line : '',
    );
    const lines = [
      ['begin', 'starrocks-ha\n'],
      ...texts.map(text => ['answer', text]),
      ['end', 'ok\n'],
    ];
    return lines
      .map(([name, text = '']) => `${name} ${Buffer.from(text).toString('base64')}`)
      .join('\n');
  };
  const exec = async ({ address }: { address: string }) => ({ stdout: answer(address) });
  return { connections: { exec, haveAllEnded: async () => false } } as unknown as ClusterMachines;
}

it('diagnose redacts a secret in a log line before it truncates the line, so no part of the secret leaks', async () => {
  const state = { ...newRunState(), world };
  await diagnoseRun(
    optionsOf('diagnose'),
    machinesThatLog(`ERROR ${'x'.repeat(280)} ${SECRET} Permission denied`),
    state,
  );
  const seen = state.diagnoses.find(one => one.code === 'D_PERMISSION')?.seen ?? '';
  expect(seen).toContain('x ***');
  expect(seen).not.toContain('correct');
});

it('a run that only looks diagnoses from its early probes, and a deploy makes none', async () => {
  const machines = machinesThatLog('ERROR Permission denied');
  expect(await probeForDiagnosisEarly(optionsOf('deploy'), machines, world)).toBeNull();
  const earlyProbeAnswers =
    (await probeForDiagnosisEarly(optionsOf('diagnose'), machines, world)) ?? new Map();
  const state = { ...newRunState(), world, earlyProbeAnswers };
  await diagnoseRun(optionsOf('diagnose'), machinesThatLog(''), state);
  expect(state.diagnoses.map(({ code }) => code)).toContain('D_PERMISSION');
});
