import { describe, expect, it } from 'vitest';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { probesForDiagnosis, probesForServiceLogs } from '#deploy/diagnose/evidence.ts';
import { BE, desired, FE, healthy, worldWith } from './sick.ts';

/** Questions as a person would list them, without the logs. */
const asked = (world: typeof healthy): Record<string, string[]> =>
  Object.fromEntries(
    [...probesForDiagnosis(desired, world)].map(([address, all]) => [
      address,
      all.flatMap(one => {
        if (one.kind === 'tcp') return [`tcp ${one.address}:${one.port}`];
        return one.kind === 'container'
          ? [`container ${one.service}`]
          : one.kind === 'machine'
            ? ['machine']
            : [];
      }),
    ]),
  );

const logged = (host: CompiledHost): CompiledHost => {
  const log = (name: string) => ({
    use: 'log' as const,
    host: `/srv/log/${name}`,
    container: '/opt/starrocks/log',
  });
  return {
    ...host,
    fe: host.fe === null ? null : { ...host.fe, folders: [log('fe')] },
    be: host.be.map(be => ({ ...be, folders: [log('be')] })),
  };
};

describe('the probes that diagnose sends', () => {
  it('only test connections between the machines when the cluster is healthy', () => {
    const all = asked(healthy);
    expect(Object.keys(all)).toEqual(['10.0.0.1', '10.0.0.2', '10.0.0.3']);
    expect(new Set(Object.values(all).flatMap(one => one.map(text => text.split(' ')[0])))).toEqual(
      new Set(['tcp']),
    );
    // Queries go from BE to BE, and no row tells that this way is cut.
    expect(all['10.0.0.2']).toContain('tcp 10.0.0.3:8060');
    expect(all['10.0.0.3']).toContain('tcp 10.0.0.1:8060');
  });

  it('for an unhealthy FE test the connections to and from the leader', () => {
    const all = asked(worldWith(FE, {}));
    expect(all['10.0.0.1']).toEqual(
      expect.arrayContaining(['tcp 10.0.0.2:9010', 'tcp 10.0.0.2:8030']),
    );
    expect(all['10.0.0.2']?.slice(0, 6)).toEqual([
      'machine',
      'container starrocks-fe',
      'tcp 10.0.0.1:9010',
      'tcp 10.0.0.1:8030',
      'tcp 10.0.0.1:9020',
      'tcp 10.0.0.1:9030',
    ]);
  });

  it('for an unhealthy BE test the connections to and from the leader', () => {
    const all = asked(worldWith(BE, {}));
    expect(all['10.0.0.1']?.slice(0, 3)).toEqual([
      'tcp 10.0.0.2:9050',
      'tcp 10.0.0.2:9060',
      'tcp 10.0.0.2:8060',
    ]);
    expect(all['10.0.0.2']?.slice(0, 4)).toEqual([
      'machine',
      'container starrocks-be',
      'tcp 10.0.0.1:9020',
      'tcp 10.0.0.1:9030',
    ]);
  });

  it('never target an unreachable machine', () => {
    const world = worldWith(FE, {});
    const away = {
      ...world,
      hosts: { ...world.hosts, '10.0.0.1': unknownWithReason('it is off') },
    };
    expect(asked(away)['10.0.0.2']).toContain('tcp 10.0.0.3:9010');
    expect(JSON.stringify(asked(away)['10.0.0.2'])).not.toContain('10.0.0.1');
  });
});

describe('the logs fetched from a machine', () => {
  const [first] = desired.hosts;
  if (first === undefined) throw new Error('there is a host');

  it("are the container logs and StarRocks' own log files", () => {
    const names = probesForServiceLogs(logged(first), null).map(one =>
      one.kind === 'file' ? one.path : one.kind,
    );
    expect(names).toEqual([
      'log',
      '/srv/log/fe/fe.log',
      '/srv/log/fe/fe.warn.log',
      '/srv/log/fe/fe.out',
      'log',
      '/srv/log/be/be.INFO',
      '/srv/log/be/be.WARNING',
      '/srv/log/be/be.out',
    ]);
  });

  it('are the cn.* files for a compute node', () => {
    const host = logged(first);
    const be = host.be.map(one => ({
      ...one,
      name: 'starrocks-cn' as const,
      index: 'cn' as const,
    }));
    const paths = probesForServiceLogs({ ...host, be }, 'starrocks-cn').flatMap(one =>
      one.kind === 'file' ? one.path : [],
    );
    expect(paths).toEqual(['/srv/log/be/cn.INFO', '/srv/log/be/cn.WARNING', '/srv/log/be/cn.out']);
  });

  it('are limited to the requested service', () => {
    const all = probesForServiceLogs(logged(first), 'starrocks-be');
    expect(all.map(one => (one.kind === 'file' ? one.logName : one.kind))).toEqual([
      'log',
      'starrocks-be/be.INFO',
      'starrocks-be/be.WARNING',
      'starrocks-be/be.out',
    ]);
  });
});
