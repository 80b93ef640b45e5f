import { expect, it } from 'vitest';
import { makeProblem } from '#deploy/base/error.ts';
import { summariseOutcomes } from '#deploy/cli/commands/exec.ts';

const gone = (host: string) =>
  makeProblem({
    code: 'E_UNREACHABLE',
    host,
    message: `${host} cannot be reached.`,
    hint: 'Start that machine.',
  });

it('the summary of `exec` groups the failed machines by cause', () => {
  const outcomes = new Map<
    string,
    Parameters<typeof summariseOutcomes>[0] extends ReadonlyMap<string, infer O> ? O : never
  >(
    Array.from({ length: 30 }, (_, at) => [
      `10.0.0.${at + 1}`,
      at < 20 ? 0 : at < 25 ? 3 : gone(`10.0.0.${at + 1}`),
    ]),
  );
  outcomes.set('10.0.0.20', null);
  expect(summariseOutcomes(outcomes)).toBe(
    [
      'The command failed on 11 of 30 machines:',
      '10.0.0.20: killed by a signal',
      '10.0.0.21–25: exit code 3',
      'E_UNREACHABLE 10.0.0.26 cannot be reached. The same on 10.0.0.27–30.',
      '    Start that machine.',
      '',
    ].join('\n'),
  );
});
