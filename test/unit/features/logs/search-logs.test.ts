import { expect, it } from 'vitest';
import { type LogSearch, searchLogs } from '#deploy/features/logs/search-logs.ts';
import { secretValuesToMask } from '#deploy/remote/repository/secrets.ts';
import { cluster } from '../../planner/plan/worlds.ts';
import { runOptions } from '../../run/run-options.ts';

/** Searches no machine. */
function search(text: string, password: string): Promise<unknown> {
  const options = runOptions(cluster([{}]), { mode: 'logs', password });
  const secrets = secretValuesToMask(options.desired, {}, [password]);
  const request = { ...options.request, hosts: new Set<string>() };
  const query: LogSearch = {
    text,
    sinceMs: 0,
    limitBytes: 1,
    target: 'screen',
    write: async () => undefined,
    onProgress: () => undefined,
  };
  return searchLogs({ ...options, request, secrets }, query);
}

it.each([
  ['input qzvkxwpmrtjd', 'qzvkxwpmrtjd'],
  ['input x7k2', 'x7k2'],
  ['starrocks', 'starrocks'],
])('--grep %j is refused if the password is %j', async (text, password) => {
  await expect(search(text, password)).rejects.toThrow('The text has a secret');
});

it.each([
  ['com.starrocks.qe', 'starrocks'],
  ['', ''],
])('--grep %j is allowed if the password is %j', async (text, password) => {
  await expect(search(text, password)).resolves.toMatchObject({ problems: [] });
});
