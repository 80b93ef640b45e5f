import { afterAll, beforeAll, expect, it } from 'vitest';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { describeInLab } from '../lab/describe-in-lab.ts';
import { blockVrrp, holdersOf, must } from '../lab/hardship.ts';
import { type Lab, type LabHost, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { importProxies, PROXY_PROGRAMS } from '../lab/tool-images.ts';
import { PATIENT_PLANNER } from './backup-commands.ts';
import { isServed, type Place, withClients } from './client-stream.ts';
import { becomes, codesOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { describeWith } from './with-programs.ts';
import { CLIENT_DATABASE } from './writing-client.ts';

const version = storyRelease();
const HAPROXY = schema.properties.images.properties.haproxy.default;

/** Each test continues from the last. */
function story(): void {
  let lab: Lab;
  let cluster: LabCluster;
  let first: LabHost;
  let second: LabHost;
  let third: LabHost;
  let moving: Place;
  const declared = { proxies: 2, moves: false, image: HAPROXY, connections: '4096' };

  beforeAll(async () => {
    lab = await startLab({ hosts: 3, docker: true });
    // An FE prepares its exit for 5 s, of which a proxy needs one.
    await Promise.all([importStarRocks(lab, version, { STANDIN_SPEED: '3' }), importProxies(lab)]);
    await Promise.all(
      lab.hosts.map(host =>
        must(host, `for n in 9 10; do docker tag ${HAPROXY} haproxy:3.4.$n; done`),
      ),
    );
    cluster = new LabCluster(lab, { version });
    [first, second, third] = [cluster.host(0), cluster.host(1), cluster.host(2)];
    moving = { host: lab.freeAddress, port: 3306 };
  });

  afterAll(async () => {
    cluster?.remove();
    await lab?.stop();
  });

  function declare(change: Partial<typeof declared>): void {
    const { proxies, moves, image, connections } = Object.assign(declared, change);
    const hosts = cluster.hosts.slice(0, proxies).map(({ address }) => address);
    cluster.declare({
      defaults: { fe_conf: { qe_max_connection: connections } },
      more: {
        clients: { hosts, ...(moves && { address: moving.host }) },
        images: { haproxy: image },
      },
    });
  }

  const holders = (among: readonly LabHost[] = cluster.hosts): Promise<string[]> =>
    holdersOf(moving.host, among);

  /** Counts for each of these machines how often its keepalived has taken the address. */
  const takeovers = (among: readonly LabHost[]): Promise<number[]> =>
    Promise.all(
      among.map(
        async host =>
          (await must(host, 'docker logs starrocks-keepalived 2>&1')).split('MASTER STATE').length -
          1,
      ),
    );

  /** Returns the numbers of the signals that Docker has sent to the proxies of this machine. */
  const proxySignals = async (host: LabHost): Promise<string[]> => {
    const filters = '--filter container=starrocks-haproxy --filter event=kill';
    const format = `--format '{{.Actor.Attributes.signal}}'`;
    const signals = await must(host, `docker events --since 0 --until 0s ${filters} ${format}`);
    expect(signals.split('\n')).toEqual(expect.arrayContaining(['10', '15']));
    return signals.split('\n');
  };

  const errors = async (): Promise<string[]> =>
    (await cluster.run('status')).findings.flatMap(({ severity, found }) =>
      severity === 'error' ? found : [],
    );

  const about = (service: string, titles: readonly string[]): string[] =>
    titles.filter(one => one.includes(service));

  it('the proxies start after the cluster, forward HTTP, and are listed in the report with their URLs', async () => {
    declare({});
    const report = await cluster.deploy();
    await cluster.sql(first, PATIENT_PLANNER);
    expect(titlesOf(report).slice(-2)).toEqual(
      [first, second].map(one => `start starrocks-haproxy on ${one.address}`),
    );
    expect(report.proxies).toEqual(
      [first, second].map(one => ({
        'For clients': 'haproxy',
        URL: `mysql://${one.address}:3306`,
        State: 'answers',
      })),
    );
    const answer = await fetch(`http://${first.address}:8080/api/health`);
    expect(await answer.json()).toMatchObject({ status: 'OK' });
  });

  it('a proxy accepts a Stream Load from a client that follows no redirect', async () => {
    const answer = await fetch(
      `http://${first.address}:8080/api/${CLIENT_DATABASE}/stock/_stream_load`,
      {
        method: 'PUT',
        headers: { authorization: `Basic ${btoa('root:')}` },
        body: '0\n',
        redirect: 'error',
      },
    );
    expect(await answer.json()).toMatchObject({ Status: 'Success' });
  });

  it('a loader in a second network of the machine loads through the proxy', async () => {
    await must(first, 'ip address add 198.51.100.1/24 dev eth0');
    await must(third, 'ip address add 198.51.100.3/24 dev eth0');
    const answer = await must(
      third,
      `echo 0 | curl -sS --noproxy '*' -u root: -H 'Expect: 100-continue' -T - http://198.51.100.1:8080/api/${CLIENT_DATABASE}/stock/_stream_load`,
    );
    await must(first, 'ip address del 198.51.100.1/24 dev eth0');
    await must(third, 'ip address del 198.51.100.3/24 dev eth0');
    expect(JSON.parse(answer)).toMatchObject({ Status: 'Success' });
  });

  it('the proxies are replaced one by one, so a client that knows both always reaches one', async () => {
    // The first one ignores the stop signal of its image, as the script of 0.12.0 does.
    await must(
      first,
      `cd ${first.deployDir}/conf/haproxy && sed -i.ours '/^trap/s/ USR1//' haproxy.sh && docker restart starrocks-haproxy`,
    );
    await becomes(() => isServed({ host: first.address, port: 3306 }), true);
    await must(first, `cd ${first.deployDir}/conf/haproxy && mv haproxy.sh.ours haproxy.sh`);

    const both = [first, second].map(({ address: host }) => ({ host, port: 3306 }));
    const { failures } = await withClients(both, async () => {
      declare({ image: 'haproxy:3.4.9' });
      expect(about('starrocks-', titlesOf(await cluster.deploy()))).toEqual(
        [first, second].map(one => `replace starrocks-haproxy on ${one.address}`),
      );
    });
    expect(failures).toEqual([]);
    for (const host of [first, second]) expect(await proxySignals(host)).not.toContain('9');
  });

  it('a deploy refuses a virtual IP that another machine already has', async () => {
    await must(third, `ip address add ${moving.host}/25 dev eth0`);
    declare({ moves: true });
    const report = await cluster.run('deploy');
    await must(third, `ip address del ${moving.host}/25 dev eth0`);
    expect([report.outcome, ...new Set(codesOf(report))]).toEqual(['refused', 'E_ADDRESS_TAKEN']);
  });

  it('a free virtual IP is assigned to one proxy machine without restarting anything', async () => {
    const before = await cluster.containers();
    const report = await cluster.deploy();
    expect(await cluster.touchedSince(before)).toEqual(
      [first, second].map(one => `${one.address} starrocks-keepalived`),
    );
    expect(await holders()).toEqual([first.name]);
    expect(report.proxies).toContainEqual({
      'For clients': `keepalived on ${first.address} (has the virtual IP)`,
      URL: `mysql://${moving.host}:3306`,
      State: 'answers',
    });
    expect((await cluster.run('deploy')).outcome).toBe('unchanged');
  });

  it('clients of the virtual IP see no failure while every FE restarts, and a new third proxy does not take the IP', async () => {
    const { answered, failures } = await withClients([moving], async () => {
      declare({ connections: '4097', proxies: 3 });
      const report = await cluster.deploy();
      expect(about('restart starrocks-fe', titlesOf(report))).toHaveLength(3);
      expect(report.interruption?.connections?.tried).toBeGreaterThan(10);
      expect(report.interruption?.connections?.failed, report.interruption?.last_error).toBe(0);
    });
    expect(failures).toEqual([]);
    expect(answered).toBeGreaterThan(100);
    expect(await takeovers(cluster.hosts)).toEqual([1, 0, 0]);
  });

  it('clients of the virtual IP lose at most three queries when an FE dies', async () => {
    const leader = await cluster.leader();
    const follower = cluster.hosts.find(host => host !== leader) ?? leader;
    const { answered, failures } = await withClients([moving], async () => {
      await must(
        follower,
        "docker exec starrocks-fe sh -c 'kill -9 $(cat /opt/starrocks/fe/bin/fe.pid)' || true",
      );
      await cluster.answers();
    });
    // A question that this FE was answering is lost with it.
    expect(failures.length).toBeLessThanOrEqual(3);
    expect(answered).toBeGreaterThan(20);
  });

  it('the virtual IP moves when its machine loses power, and does not move back', async ({
    annotate,
  }) => {
    const begin = performance.now();
    await first.kill();
    await becomes(() => isServed(moving), true);
    await annotate(
      `Clients were served again after ${((performance.now() - begin) / 1000).toFixed(1)} s.`,
    );
    expect(await holders([second, third])).toEqual([second.name]);
    await first.boot();
    await becomes(errors, []);
    expect(await holders()).toEqual([second.name]);
  });

  it('the virtual IP moves at most once for a new HAProxy image, and never to a proxy that is being removed', async () => {
    declare({ image: 'haproxy:3.4.10', proxies: 2 });
    const report = await cluster.deployWith(/remove starrocks-haproxy/, async () =>
      expect(await takeovers([third])).toEqual([0]),
    );
    expect(report.outcome).toBe('changed');
    expect(about('starrocks-', titlesOf(report))).toEqual([
      `replace starrocks-haproxy on ${first.address}`,
      `replace starrocks-haproxy on ${second.address}`,
      `remove starrocks-haproxy on ${third.address}`,
      `remove starrocks-keepalived on ${third.address}`,
    ]);
    // An HAProxy that is back before its second check keeps the address.
    expect([
      [[second.name], [1, 1]],
      [[first.name], [2, 1]],
    ]).toContainEqual([await holders(), await takeovers([first, second])]);
    expect(await isServed(moving)).toBe(true);
  });

  it('the virtual IP moves to the other proxy when HAProxy stops', async () => {
    const [holder, other] = (await holders()).includes(first.name)
      ? [first, second]
      : [second, first];
    await must(holder, 'docker stop starrocks-haproxy');
    await becomes(holders, [other.name]);
    await must(holder, 'docker start starrocks-haproxy');
  });

  it('status reports the virtual IP on two machines when a firewall blocks VRRP, and after keepalived was killed', async () => {
    const open = await blockVrrp(second);
    await becomes(errors, [`it is on ${first.address} and ${second.address}`]);
    await must(second, 'docker kill starrocks-keepalived');
    await open();
    expect(await errors()).toContain(
      `keepalived was killed, and has left ${moving.host} on the machine`,
    );
    await cluster.deploy();
    expect(await holders()).toEqual([first.name]);
  });

  it('the virtual IP and keepalived are removed when the address is deleted from cluster.yaml', async () => {
    declare({ moves: false });
    expect(about('starrocks-', titlesOf(await cluster.deploy()))).toEqual(
      [first, second].map(one => `remove starrocks-keepalived on ${one.address}`),
    );
    expect(await holders()).toEqual([]);
  });

  epilogue(() => cluster);
}

describeInLab('the HAProxy proxies for clients', () =>
  describeWith(PROXY_PROGRAMS, 'in their real programs', story),
);
