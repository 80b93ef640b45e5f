import { showOddReplicasStatement } from '#deploy/remote/starrocks/tablets/table-tablets.ts';
import { BE_PORT, becomes, closes, opens } from '../e2e/cluster.ts';
import type { LabCluster } from '../e2e/lab-cluster.ts';
import { CLIENT_DATABASE } from '../e2e/writing-client.ts';
import type { Row } from '../faults/ask.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { patience } from '../lab/real-images.ts';
import { DEPLOYER, ORDERS } from './questions.ts';

interface Hosts {
  readonly leader: LabHost;
  readonly follower: LabHost;
  readonly other: LabHost;
}

/** `read` finds the parts of the answer that the program reads; without it, that is the whole answer. */
type Seen = readonly [question: string, answer: string, read?: RegExp | undefined];

const FE_PORT = 8030;

const timeLimit = (): AbortSignal => AbortSignal.timeout(patience(30_000));

/** The part of the contract that is not SQL: HTTP paths, signals and lines of logs. */
export async function* observations(cluster: LabCluster, hosts: Hosts): AsyncGenerator<Seen> {
  yield* httpPaths(hosts);
  yield* settingOfOneFe(cluster, hosts);
  yield* backendStops(cluster, hosts);
  yield* backendFails(hosts.other);
  yield* frontendStops(hosts.follower);
}

async function get(
  { address }: LabHost,
  port: number,
  path: string,
): Promise<{ status: number; body: string }> {
  const answer = await fetch(`http://${address}:${port}${path}`, { signal: timeLimit() });
  return { status: answer.status, body: await answer.text() };
}

async function* httpPaths({ leader, follower }: Hosts): AsyncGenerator<Seen> {
  for (const [name, host, port, path, wanted] of [
    ['a follower', follower, FE_PORT, '/api/bootstrap', /"status":"\w+"/g],
    ['a follower', follower, FE_PORT, '/api/health', /.+/g],
    ['a follower', follower, FE_PORT, '/api/show_meta_info?action=SHOW_HA', /"role":"\w+"/g],
    ['the leader', leader, FE_PORT, '/api/show_meta_info?action=SHOW_HA', /"role":"\w+"/g],
    [
      'the leader',
      leader,
      FE_PORT,
      '/metrics',
      /^starrocks_fe_job\{.*(SCHEMA_CHANGE|ROLLUP|BROKER.*"LOADING").*/gm,
    ],
    ['a BE', leader, BE_PORT, '/api/health', /.+/g],
  ] as const) {
    const { status, body } = await get(host, port, path);
    const answer = [status, ...(body.match(wanted) ?? []).sort()].join('\n');
    yield [`GET ${path} of ${name}`, answer, path === '/api/health' ? /^\d+/g : undefined];
  }
}

async function* settingOfOneFe(
  cluster: LabCluster,
  { leader, follower }: Hosts,
): AsyncGenerator<Seen> {
  const path = '/api/_set_config?qe_slow_log_ms=4000&max_query_retry_time=many';
  for (const { user, password } of [DEPLOYER, { user: 'root', password: '' }]) {
    const headers = { authorization: `Basic ${btoa(`${user}:${password}`)}` };
    await (
      await fetch(`http://${leader.address}:${FE_PORT}${path}`, { headers, signal: timeLimit() })
    ).text();
    const values = [leader, follower].map(async host => {
      const [row] = await cluster.sql(host, "ADMIN SHOW FRONTEND CONFIG LIKE 'qe_slow_log_ms'");
      return row?.['Value'];
    });
    yield [
      `GET ${path} of the leader by ${user}: its value, and a follower's`,
      (await Promise.all(values)).join(' '),
    ];
  }
}

/** Waits for the end of a node. Kills one that hangs, as a real BE has done when it aborted during its start. */
async function exitCode(host: LabHost, service: string, seconds = 120): Promise<string> {
  const { code, stdout } = await host.run(`timeout ${seconds} docker wait ${service}`);
  if (code === 0) return `exit code ${stdout.trim()}`;
  await must(host, `docker kill ${service}`);
  return `no exit within ${seconds} s`;
}

/** Returns the last line of a node's logs that matches, from the match on. */
async function logged(host: LabHost, kind: 'fe' | 'be', pattern: RegExp): Promise<string> {
  const { stdout } = await host.run(`docker logs starrocks-${kind} 2>&1`);
  return stdout.match(new RegExp(pattern, 'g'))?.at(-1)?.trim() ?? 'no such line';
}

async function* backendStops(cluster: LabCluster, { leader, other }: Hosts): AsyncGenerator<Seen> {
  const row = async (): Promise<string> => {
    const found =
      (await cluster.sql(leader, 'SHOW BACKENDS')).find(one => one['IP'] === other.address) ?? {};
    return ['Alive', 'StatusCode', 'ErrMsg'].map(name => `${name}=${found[name]}`).join(' | ');
  };
  const unhealthy = async (): Promise<boolean> => {
    const rows = await cluster.sql(leader, "SHOW PROC '/statistic'");
    return rows.find(one => one['DbName'] === CLIENT_DATABASE)?.['UnhealthyTabletNum'] !== '0';
  };
  const read = /Alive=\w+|is shutting down/g;
  await must(
    other,
    'docker update --restart no starrocks-be && docker kill --signal TERM starrocks-be',
  );
  await closes(other, BE_PORT);
  yield ['SIGTERM to a BE: its row when its ports have closed', await row(), read];
  yield ['SIGTERM to a BE: its end', await exitCode(other, 'starrocks-be')];
  await becomes(async () => (await row()).startsWith('Alive=false'), true);
  yield ['SIGTERM to a BE: its row later', await row(), read];
  await becomes(unhealthy, true);
  yield [
    'A BE is down and has missed writes: the replicas that are not OK',
    await laggingReplicas(cluster, leader),
  ];
  await must(other, 'docker start starrocks-be');
  await opens(other, BE_PORT);
  await (await cluster.client()).end();
  await becomes(unhealthy, false);
  yield ['A BE is back, and its replicas have caught up: its row', await row(), read];
}

/** Waits until the statement of the gates shows a replica that lags, and returns how such rows look. */
async function laggingReplicas(cluster: LabCluster, leader: LabHost): Promise<string> {
  const lags = (row: Row): boolean => Number(row['Version']) < Number(row['CommittedVersion']);
  const lagging = async () =>
    (await cluster.sql(leader, showOddReplicasStatement(ORDERS, null))).filter(lags);
  await becomes(async () => (await lagging()).length > 0, true);
  const lines = (await lagging()).map(row =>
    ['IsBad', 'State', 'Status'].map(name => `${name}=${row[name]}`).join(' | '),
  );
  return [...new Set(lines)].sort().join('\n');
}

async function* backendFails(host: LabHost): AsyncGenerator<Seen> {
  const conf = `${host.deployDir}/conf/be/be.conf`;
  await must(host, `docker kill starrocks-be; cp ${conf} /root/be.conf`);
  for (const [line, pattern, read] of [
    ['be_service_threads = 1.5', /Invalid value.*\n.*/, /Invalid value of config/g],
    [
      'min_file_descriptor_number = 8192',
      /File descriptor.*/,
      /File descriptor number is less than/g,
    ],
  ] as const) {
    await must(
      host,
      `{ cat /root/be.conf; echo '${line}'; } >${conf} && docker start starrocks-be`,
    );
    const ended = await exitCode(host, 'starrocks-be', 30);
    yield [`A BE starts with ${line}`, `${ended}\n${await logged(host, 'be', pattern)}`, read];
  }
}

async function* frontendStops(host: LabHost): AsyncGenerator<Seen> {
  yield ['The log of an FE that has started', await logged(host, 'fe', /FE started successfully/)];
  const signal = "docker exec starrocks-fe sh -c 'kill -USR1 $(cat /opt/starrocks/fe/bin/fe.pid)'";
  await must(host, `docker update --restart no starrocks-fe && ${signal}`);
  let status = 200;
  const limit = timeLimit();
  while (status === 200 && !limit.aborted) ({ status } = await get(host, FE_PORT, '/api/health'));
  yield ['SIGUSR1 to a follower: GET /api/health', String(status)];
  yield ['SIGUSR1 to a follower: its end', await exitCode(host, 'starrocks-fe')];
}
