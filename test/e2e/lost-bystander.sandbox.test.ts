import { describe, expect, it } from 'vitest';
import { problemsOf } from './cluster.ts';
import { clusterInSandbox } from './cluster-in-sandbox.ts';
import { epilogue } from './epilogue.ts';

const cluster = await clusterInSandbox({ hosts: 2, version: '4.1.8' });

const declare = (ofFirstHost: Record<string, unknown>): void =>
  cluster.declare({ host: (_, index) => (index === 0 ? ofFirstHost : { fe: 'none' }), more: { allow_outage: true } });

describe('a run that loses its connection to a machine which it neither locks nor changes', () => {
  it('logs in again, and does not take the BE there for dead', async () => {
    declare({});
    await cluster.deploy();
    declare({ be_env: { CHANGED: 'yes' } });
    const report = await cluster.deployWith(/^restart /, async () => {
      cluster.host(1).sever();
      cluster.host(1).mend();
    });
    expect([problemsOf(report), report.outcome]).toEqual([[], 'changed']);
  });

  epilogue(() => cluster);
});
