import { expect, it } from 'vitest';
import { probesForDiagnosis } from '#deploy/diagnose/evidence.ts';
import type { ClusterMachines } from '#deploy/run/cluster-machines.ts';
import { diagnoseRun } from '#deploy/run/probe-machines.ts';
import { newRunState, type RunOptions } from '#deploy/run/run-state.ts';
import { desired, FE, worldWith } from '../diagnose/sick.ts';

const SECRET = 'correct horse battery staple';

it('diagnose redacts a secret in a log line before it truncates the line, so no part of the secret leaks', async () => {
  const world = worldWith(FE, {});
  const line = `ERROR ${'x'.repeat(280)} ${SECRET} Permission denied`;
  const answer = (address: string): string => {
    const texts = (probesForDiagnosis(desired, world).get(address) ?? []).map(({ kind }) =>
      kind === 'log' ? line : '',
    );
    const lines = [['begin', 'starrocks-ha\n'], ...texts.map(text => ['answer', text]), ['end', 'ok\n']];
    return lines.map(([name, text = '']) => `${name} ${Buffer.from(text).toString('base64')}`).join('\n');
  };
  const exec = async ({ address }: { address: string }) => ({ stdout: answer(address) });
  const machines = { connections: { exec } };
  const state = { ...newRunState(), world };
  const options = { mode: 'diagnose', desired: { cluster: desired }, secrets: [SECRET] } as unknown as RunOptions;
  await diagnoseRun(options, machines as unknown as ClusterMachines, state);
  const seen = state.diagnoses.find(one => one.code === 'D_PERMISSION')?.seen ?? '';
  expect(seen).toContain('x ***');
  expect(seen).not.toContain('correct');
});
