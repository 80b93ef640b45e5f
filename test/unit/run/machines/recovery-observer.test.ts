import { Duplex } from 'node:stream';
import { describe, expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { buildView, EMPTY_RUN_PROGRESS } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { MachineConnections } from '#deploy/remote/machine/session/connections.ts';
import type { LiveCluster } from '#deploy/remote/starrocks/live-cluster.ts';
import { RecoveryObserver } from '#deploy/run/machines/recovery-observer.ts';
import { stopped, withMachine } from '../../planner/plan/worlds.ts';
import { A, B, C, dead, FE, recover, three } from '../../planner/rules/recovery/recoveries.ts';

function httpServerWith(body: string, requests: string[]): Duplex {
  const stream: Duplex = new Duplex({
    read: () => undefined,
    write: (request, _encoding, done) => {
      requests.push(String(request).split('\r\n')[0] ?? '');
      stream.push(`HTTP/1.1 200 OK\r\nContent-Length: ${body.length}\r\n\r\n${body}`);
      stream.push(null);
      done();
    },
  });
  return stream;
}

/** Observes a recovery in which only C is reached. `serve` gives the answer of an HTTP port, or throws. */
async function observe(
  world: World,
  serve: (host: string, port: number) => string,
  request = recover(A, B),
) {
  const requests: string[] = [];
  const forward = async (host: string, port: number) => httpServerWith(serve(host, port), requests);
  const route = { address: C, clock_skew_ms: 0, forward };
  const connections = {
    findRoute: (host: string) => (host === C ? route : undefined),
    routeThrough: () => route,
    exec: async () => ({ exitCode: 0, stdout: 'the-token\n', stderr: '' }),
  };
  const observer = new RecoveryObserver(
    connections as unknown as MachineConnections,
    { frontends: () => [route] } as unknown as LiveCluster,
  );
  const recovery = await observer.observe(
    buildView({ desired: three, world, request, progress: EMPTY_RUN_PROGRESS }),
  );
  return {
    recovery,
    requests,
    problems: makePlan(three, { ...world, recovery }, request).problems,
  };
}

it('asks the FEs that SSH does not reach from another machine, and keeps every role that they name', async () => {
  const roles: Readonly<Record<string, string>> = {
    [A]: 'FOLLOWER',
    [B]: 'UNKNOWN',
    [C]: 'UNKNOWN',
  };
  const { recovery } = await observe(dead, host => `{"role":"${roles[host]}"}`);
  expect(recovery.roles_by_host).toEqual({ [A]: 'FOLLOWER' });
});

describe('recover on a copy of a machine', () => {
  const REAL = '10.9.0.3';
  const OURS =
    '{"replayedJournalId":41,"queryPort":9030,"status":"OK","code":"0","msg":"Success","message":"OK"}';
  const OTHERS =
    '{"replayedJournalId":0,"status":"FAILED","code":"0","msg":"invalid parameter","message":"OK"}';
  const BACKEND = '{"status": "OK","msg": "To Be Added"}';
  const withEnv = (world: World, texts: Readonly<Record<string, string>>): World =>
    withMachine(world, C, machine => ({
      ...machine,
      file_hashes: {
        ...machine.file_hashes,
        ...Object.fromEntries(Object.keys(texts).map(path => [path, 'other'])),
      },
      differing_file_texts: texts,
    }));
  const copy = withMachine(
    withEnv(dead, {
      'starrocks-fe.env': `HOST_IP=${REAL}\nHTTP_PORT=18030\n`,
      'starrocks-be.env': `HOST_IP=${REAL}\nBE_HTTP_PORT=18040\n`,
    }),
    C,
    machine => ({ ...machine, fe: { ...machine.fe, node_name: `${REAL}_9010_1700000000000` } }),
  );
  const answering =
    (bodies: Readonly<Record<string, string>>, failure: Error = new Error('No route to host')) =>
    (host: string, port: number): string => {
      const body = bodies[`${host}:${port}`];
      if (body === undefined) throw failure;
      return body;
    };

  it('is refused while the FE at the old address has the token of the copy', async () => {
    const { problems, requests } = await observe(copy, answering({ [`${REAL}:18030`]: OURS }));
    expect(requests).toContain('GET /api/bootstrap?token=the-token HTTP/1.1');
    expect(problems).toMatchSnapshot([{ code: 'E_RECOVER', host: REAL }]);
  });

  it('is refused while only the BE runs there', async () => {
    const { problems } = await observe(copy, answering({ [`${REAL}:18040`]: BACKEND }));
    expect(problems).toMatchObject([{ code: 'E_RECOVER', host: REAL }]);
  });

  it('is refused while an FE without a leader runs on a machine that is called lost', async () => {
    const { problems } = await observe(dead, answering({ [`${A}:8030`]: OURS }));
    expect(problems).toMatchObject([{ code: 'E_RECOVER', host: A }]);
  });

  it('is refused if the old addresses cannot be asked', async () => {
    const forbidden = Object.assign(new Error('(SSH) Channel open failure: open failed'), {
      reason: 1,
    });
    const { problems } = await observe(copy, answering({}, forbidden));
    expect(problems).toMatchSnapshot([{ code: 'E_RECOVER', host: C }]);
  });

  it('goes on once the copy is cut off, or if another cluster has the old address', async () => {
    expect((await observe(copy, answering({}))).problems).toEqual([]);
    const other = answering({ [`${REAL}:18030`]: OTHERS, [`${REAL}:18040`]: BACKEND });
    expect((await observe(copy, other)).problems).toEqual([]);
  });

  it('asks again before it starts the FE of a recovery that has begun', async () => {
    const begun = withMachine(stopped(copy, C, FE), C, machine => ({
      ...machine,
      fe: { ...machine.fe, recovery: 'reset' },
    }));
    const { problems } = await observe(begun, answering({ [`${REAL}:18030`]: OURS }));
    expect(problems).toMatchObject([{ code: 'E_RECOVER', host: REAL }]);
  });

  it('does not begin with an FE that would listen on another query_port', async () => {
    const { problems } = await observe(
      withEnv(dead, { 'starrocks-fe.env': 'FE_QUERY_PORT=9031\n' }),
      answering({}),
    );
    expect(problems).toMatchSnapshot([{ code: 'E_FE_PORT_MOVED', host: C }]);
  });
});
