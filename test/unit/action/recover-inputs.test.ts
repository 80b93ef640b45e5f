import { afterEach, expect, it, vi } from 'vitest';
import { approvalRequestLines } from '#deploy/action/approval-request.ts';
import { runInputFromActionInputs } from '#deploy/action/inputs.ts';
import { checkVerbInputs } from '#deploy/run/prepare-run.ts';

afterEach(() => {
  vi.unstubAllEnvs();
  vi.restoreAllMocks();
});

function inputWith(what: string) {
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  const inputs = {
    'SSH-KEY': 'key',
    HOSTS: '10.0.0.1,10.0.0.2',
    WHAT: what,
    'DRY-RUN': 'true',
    'CHECK-WRITES': 'false',
  };
  for (const [name, value] of Object.entries(inputs)) vi.stubEnv(`INPUT_${name}`, value);
  return runInputFromActionInputs('recover');
}

it('the approver of `recover` sees the lost machines, and whether a loss is accepted', () => {
  const input = inputWith('accept-loss');
  checkVerbInputs(input);
  expect(approvalRequestLines(input, 'somebody').join('\n')).toContain(
    'lost: 10.0.0.1,10.0.0.2\naccept-loss: yes',
  );
  expect(inputWith('').acceptsLoss).toBe(false);
  expect(() => inputWith('no')).toThrow('accept-loss');
});
