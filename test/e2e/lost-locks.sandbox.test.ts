import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { readRunHistory } from '#deploy/run/records/audit-records.ts';
import { codesOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 1 });
const host = cluster.host(0);

/** Ends the shell that holds the machine's lock, as a minute without a ping does. Its SSH connection stays. */
function endLock(): void {
  const find = 'find /proc/[0-9]*/fd/9 -maxdepth 0 -lname "$1" 2>/dev/null | cut -d / -f 3';
  const holders = execFileSync('sh', ['-c', find, 'sh', `${host.deployDir}/.lock`], {
    encoding: 'utf8',
  });
  for (const pid of holders.match(/\d+/g) ?? []) process.kill(Number(pid), 'SIGKILL');
}

const queryTimeout = async (): Promise<unknown> =>
  (await cluster.sql(host, 'SHOW GLOBAL VARIABLES')).find(
    row => row['Variable_name'] === 'query_timeout',
  )?.['Value'];

describe('a run that loses its locks', () => {
  it('sends no statement, says why, and leaves a record', async () => {
    cluster.declare();
    await cluster.deploy();
    cluster.project.compile(
      `${readFileSync(`${cluster.project.folder}/cluster.yaml`, 'utf8')}variables: { query_timeout: 77 }\n`,
    );
    const report = await cluster.project.run('deploy', {}, ({ activity }) => {
      if (activity?.includes('variable') === true) endLock();
    });
    expect(codesOf(report)).toEqual(['E_LOCK_LOST']);
    expect(await queryTimeout()).toBe('300');
    const { runs } = await readRunHistory(await cluster.project.prepare('status'));
    expect(runs.map(({ outcome }) => outcome)).toEqual(['failed', 'changed']);
  });

  it('is finished by the next one', async () => {
    await cluster.deploy();
    expect(await queryTimeout()).toBe('77');
  });

  epilogue(() => cluster);
});
