import { describe, expect, it } from 'vitest';
import { problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 4 });

const declare = (ofFirstHost: Record<string, unknown>): void =>
  cluster.declare({ host: (_, index) => [ofFirstHost, {}, {}][index] ?? { fe: 'none' } });

describe('a run that loses its connections to machines which it does not change', () => {
  it('logs in again, to ask the FE of one and to probe the BE of another', async () => {
    declare({});
    await cluster.deploy();
    declare({ be_env: { CHANGED: 'yes' } });
    const report = await cluster.deployWith(/^restart /, async () => {
      for (const host of [cluster.host(2), cluster.host(3)]) {
        host.sever();
        host.mend();
      }
    });
    expect([problemsOf(report), report.outcome]).toEqual([[], 'changed']);
  });

  epilogue(() => cluster);
});
