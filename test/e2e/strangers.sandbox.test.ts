import { cpSync, mkdirSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createConnection } from 'mysql2/promise';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { inspectCluster, type LookOptions } from '#deploy/cli/commands/look.ts';
import { assessCluster } from '#deploy/features/look/assessment.ts';
import { type DriftRow, driftIssue, driftRows } from '#deploy/report/drift-issue.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { query } from '../faults/ask.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { withStarrocks } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { NEXT_PATCH } from './played-releases.ts';
import { Project } from './project.ts';

const PASSWORD = 'known to the deploy alone';

/** A cluster of three machines, and a fourth one that people add and remove without cluster.yaml. */
let sandbox: Sandbox;
let project: Project;

beforeAll(async () => {
  sandbox = await Sandbox.start({ hosts: 4, first: 231 });
  project = new Project(sandbox.privateKey);
  declare([0, 1, 2]);
  expect((await run('deploy')).outcome).toBe('changed');
});

afterAll(async () => {
  await sandbox?.stop();
  project?.remove();
});

const host = (index: number): SandboxHost => sandbox.host(index);
const address = (index: number): string => host(index).address;

const run = (mode: RunInput['mode'], input: Partial<RunInput> = {}): Promise<RunReport> =>
  project.run(mode, { starrocksPassword: PASSWORD, reason: 'a test', ...input });

/** The fourth machine carries an observer. */
function declare(
  indexes: readonly number[],
  version = RECOMMENDED_RELEASE,
  fourthMachineKeys = '',
): void {
  const entry = (machine: SandboxHost) =>
    `, labels: { location: "rack:r1" }${machine.address === address(3) ? `, fe: observer${fourthMachineKeys}` : ''}`;
  const text = sandbox.clusterYaml('', entry, indexes.map(host));
  project.compile(withStarrocks(text, { version, password: true }));
  project.commit(`hosts ${indexes.join(', ')}`);
}

async function sql(statement: string): Promise<void> {
  const connection = await createConnection({
    host: address(0),
    port: 9030,
    user: 'root',
    password: PASSWORD,
  });
  await connection.query(statement);
  await connection.end();
}

/** Runs Compose by hand in a folder. */
async function compose(index: number, folder: string): Promise<void> {
  const { code, stderr } = await host(index).engine.docker(['compose', 'up', '-d'], folder);
  expect([code, stderr]).toEqual([0, '']);
}

/** Starts a copy of another machine's BE by hand, with the label of this cluster. */
async function startUndeclared(index: number): Promise<void> {
  const folder = join(host(index).folder, 'by-hand');
  mkdirSync(folder, { recursive: true });
  const text = `services:
  starrocks-be-7:
    image: starrocks/be-ubuntu:${RECOMMENDED_RELEASE}
    container_name: starrocks-be-7
    network_mode: host
    restart: unless-stopped
    command: [sleep, "3600"]
    labels: { starrocks-ha.cluster: sandbox, starrocks-ha.service: starrocks-be-7, starrocks-ha.digest: none }
`;
  writeFileSync(join(folder, 'docker-compose.yml'), text);
  await compose(index, folder);
}

const descriptionsAt = (rows: readonly DriftRow[], place: string): string[] =>
  rows.filter(row => row.place === place).map(row => row.description);

const containers = (): string[] =>
  sandbox.hosts.flatMap(({ address, engine }) =>
    engine.containers.map(({ id, startedAt, status }) => `${address} ${id} ${startedAt} ${status}`),
  );

/** Lists containers, and every file of a deploy with its time, but not the files that StarRocks writes. */
function containersAndFiles(): string[] {
  const files = sandbox.hosts.slice(0, 3).flatMap(({ deployDir }) =>
    readdirSync(deployDir, { recursive: true, encoding: 'utf8' })
      .filter(name => !/^(data|log)(\/|$)/.test(name))
      .map(name => `${name} ${statSync(join(deployDir, name)).mtimeMs}`),
  );
  expect(files.some(line => line.startsWith('docker-compose.yml '))).toBe(true);
  return [...containers(), ...files];
}

/** Runs drift, and proves that it changed nothing. */
async function readOnlyDrift(): Promise<RunReport> {
  const before = containersAndFiles();
  const report = await run('drift');
  expect(containersAndFiles()).toEqual(before);
  return report;
}

describe('the `look` command', () => {
  /** A person who has no cluster.yaml: an address, a password, and an SSH key. */
  const look = (more: Partial<LookOptions> = {}) =>
    inspectCluster(address(1), {
      user: 'root',
      ssh: true,
      sshUser: 'root',
      sshPort: host(0).sshPort,
      identity: project.keepKey(),
      knownHosts: join(project.folder, 'known_hosts'),
      ...more,
    });

  beforeAll(() => {
    process.env['STARROCKS_PASSWORD'] = PASSWORD;
    const lines = sandbox.hosts.map(
      ({ address, sshPort, hostKey }) => `[${address}]:${sshPort} ${hostKey.trim()}\n`,
    );
    writeFileSync(join(project.folder, 'known_hosts'), lines.join(''));
  });
  afterAll(() => {
    delete process.env['STARROCKS_PASSWORD'];
  });

  it("reports members, machines and settings from one FE's address and SSH, and changes nothing", async () => {
    const before = containersAndFiles();
    const { cluster, machines: seen } = await look();
    const { machines: states, findings, unseen } = assessCluster(cluster, seen);
    expect(states.map(state => [state.address, state.fe !== null, state.nodes?.alive])).toEqual(
      [0, 1, 2].map(index => [address(index), true, 1]),
    );
    const [machine] = Object.values(seen);
    const hidden =
      machine?.known && machine.value.ranAsRoot
        ? []
        : ['only root sees them, and sudo asks for a password'];
    expect([...new Set(unseen.map(({ why }) => why))]).toEqual(hidden);
    // One real machine plays all hosts, so nothing of its kernel differs.
    expect(findings.filter(({ code }) => /differ|settings|down|replica/.test(code))).toEqual([]);
    expect(
      machine?.known &&
        machine.value.nodes.map(({ kind, container }) => [kind, container?.image]).sort(),
    ).toEqual([
      ['be', `starrocks/be-ubuntu:${RECOMMENDED_RELEASE}`],
      ['fe', `starrocks/fe-ubuntu:${RECOMMENDED_RELEASE}`],
    ]);
    expect(containersAndFiles()).toEqual(before);
  });

  it('is useful without SSH, and says what it could not see', async () => {
    const { cluster, machines: none } = await look({ ssh: false });
    expect(assessCluster(cluster, none).machines).toHaveLength(3);
    const { machines: refused } = await look({ sshUser: 'root', knownHosts: 'missing' });
    expect(assessCluster(cluster, refused).unseen).toEqual([
      {
        what: expect.stringContaining('the machines themselves'),
        why: expect.stringContaining('not in known_hosts'),
      },
    ]);
  });
});

const backendColumn = async (column: string) =>
  (await query(address(0), 'SHOW BACKENDS', { password: PASSWORD, limitMs: 10_000 })).map(
    row => row[column],
  );

describe('drift', () => {
  let earlierIssue: string;

  it('finds no difference in a cluster that was just deployed', async () => {
    // The stand-in has a table from the start, and copies its replicas to the BEs that came up later.
    await expect
      .poll(() => backendColumn('TabletNum'), { timeout: 60_000 })
      .toEqual(['30', '30', '30']);
    const report = await readOnlyDrift();
    expect([report.outcome, driftRows(report)]).toEqual(['converged', []]);
  });

  it('names nodes and a container that nobody declared, and a label that somebody changed', async () => {
    await sql(`ALTER SYSTEM ADD BACKEND "${address(3)}:9050"`);
    await sql(`ALTER SYSTEM ADD OBSERVER "${address(3)}:9010"`);
    await sql(
      `ALTER SYSTEM MODIFY BACKEND "${address(0)}:9050" SET ("labels.location" = "rack:elsewhere")`,
    );
    await startUndeclared(1);
    const report = await readOnlyDrift();
    const rows = driftRows(report);
    expect(report.outcome).toBe('differs');
    expect(descriptionsAt(rows, `${address(3)}:9050`)).toEqual([
      expect.stringMatching(
        /^stranger: This BE is in the cluster \(not alive\), but not in cluster\.yaml\. Add it/,
      ),
    ]);
    expect(descriptionsAt(rows, `${address(3)}:9010`)).toEqual([
      expect.stringMatching(
        /^stranger: This FE is in the cluster \(not alive\), but not in cluster\.yaml\. Add its/,
      ),
    ]);
    expect(descriptionsAt(rows, `${address(0)}/starrocks-be`)).toEqual([
      'wrong-location: expected rack:r1, found rack:elsewhere. Deploy again: it sets the label.',
    ]);
    expect(descriptionsAt(rows, address(1))).toEqual([
      `starrocks-be-7 exists on ${address(1)}, but it is neither in cluster.yaml nor in its git history.`,
    ]);
    earlierIssue = driftIssue(report, null, '2026-01-01T00:00:00.000Z')?.body ?? '';
    expect(earlierIssue).toContain(`| ${address(3)}:9050 | stranger: `);
  });

  it('marks an unreachable machine as new in its issue, and differences that were fixed as gone', async () => {
    await sql(
      `ALTER SYSTEM MODIFY BACKEND "${address(0)}:9050" SET ("labels.location" = "rack:r1")`,
    );
    for (const command of ['stop', 'rm'])
      await host(1).engine.docker([command, 'starrocks-be-7'], '/');
    await host(2).closeSsh();
    const report = await readOnlyDrift();
    await host(2).openSsh();
    expect(descriptionsAt(driftRows(report), address(2))).toEqual([
      expect.stringMatching(/ cannot be reached over SSH: /),
    ]);
    const body = driftIssue(report, earlierIssue, '2026-01-02T00:00:00.000Z')?.body ?? '';
    expect(body).toMatch(new RegExp(`\\| 🆕 ${address(2)} \\|`));
    expect(body).toContain(`| ${address(3)}:9050 | stranger: `);
    expect(body).toContain(
      `**Gone since the last check**\n\n- ~~${address(1)} E&#95;UNDECLARED~~\n- ~~${address(0)}/starrocks-be wrong-location~~\n\n`,
    );
  });

  it('reports every node that does not run the StarRocks version in cluster.yaml', async () => {
    declare([0, 1, 2], NEXT_PATCH);
    const { outcome, findings } = await readOnlyDrift();
    declare([0, 1, 2]);
    const versions = findings
      .filter(({ kind }) => kind === 'wrong-version')
      .map(({ node, expected }) => [node, expected]);
    expect([outcome, versions]).toEqual([
      'differs',
      [0, 1, 2].flatMap(index =>
        ['fe', 'be'].map(kind => [`${address(index)}/starrocks-${kind}`, NEXT_PATCH]),
      ),
    ]);
  });
});

describe('the `drop` command', () => {
  it('is refused for a machine that cluster.yaml names', async () => {
    const { outcome, problems } = await run('drop', { hosts: [address(1)] });
    expect([outcome, problems.map(({ code, host }) => [code, host])]).toEqual([
      'refused',
      [['E_DECLARED', address(1)]],
    ]);
  });

  it('is refused without hosts, because no commit has listed the other FE and BE', async () => {
    const { outcome, problems } = await run('drop');
    const refusal = ['E_UNKNOWN_MEMBER', address(3)];
    expect([outcome, problems.map(({ code, host }) => [code, host])]).toEqual([
      'refused',
      [refusal, refusal],
    ]);
  });

  it('drops the FE and BE that are not in cluster.yaml, and touches no container', async () => {
    const before = containers();
    const report = await run('drop', { hosts: [address(3)] });
    expect([report.outcome, report.steps.map(step => [step.title, step.outcome])]).toEqual([
      'changed',
      [
        [`drop starrocks-fe on ${address(3)}`, 'done'],
        [`drop starrocks-be on ${address(3)}`, 'done'],
      ],
    ]);
    expect(report.frontends.map(row => row['IP']).sort()).toEqual([0, 1, 2].map(address));
    expect(report.backends.map(row => row['IP']).sort()).toEqual([0, 1, 2].map(address));
    expect(containers()).toEqual(before);
    expect((await run('drift')).outcome).toBe('converged');
  });
});

describe('a compute node that is not in cluster.yaml', () => {
  it('makes a deploy refuse with an error that names the node', async () => {
    await sql(`ALTER SYSTEM ADD COMPUTE NODE "${address(3)}:9059"`);
    const before = containers();
    const { outcome, problems } = await run('deploy');
    await sql(`ALTER SYSTEM DROP COMPUTE NODE "${address(3)}:9059"`);
    expect([outcome, problems.map(({ code }) => code)]).toEqual(['refused', ['E_COMPUTE_NODES']]);
    expect(problems[0]?.message).toContain(`${address(3)}:9059`);
    expect(containers()).toEqual(before);
  });
});

describe('a BE that somebody renamed with MODIFY BACKEND HOST', () => {
  it('makes deploys refuse with E_RENAMED until the statement that `status` proposes restores its address', async () => {
    await sql(`ALTER SYSTEM MODIFY BACKEND HOST "${address(1)}" TO "be2.example"`);
    const before = containers();
    for (const mode of ['deploy', 'register', 'drop'] as const) {
      const { outcome, problems } = await run(mode);
      expect([outcome, problems.map(({ code, host }) => [code, host])]).toEqual([
        'refused',
        [['E_RENAMED', address(1)]],
      ]);
    }
    // Until the leader has missed that BE, the query for the metrics of all BEs fails.
    await expect.poll(() => backendColumn('Alive'), { timeout: 60_000 }).toContain('false');
    const { findings } = await run('status');
    // The name does not resolve, so after a while the BE's replicas are missing too.
    const causes = findings.filter(({ kind }) => kind !== 'missing-replicas');
    expect(causes.map(({ node, kind }) => [node, kind])).toEqual([
      [`${address(1)}/starrocks-be`, 'renamed'],
    ]);
    const [, statement = ''] = /`(ALTER SYSTEM [^`]+)`/.exec(findings[0]?.hint ?? '') ?? [];
    await sql(statement);
    await expect
      .poll(async () => (await run('drift')).outcome, { timeout: 60_000 })
      .toBe('converged');
    expect(containers()).toEqual(before);
  });
});

describe('a machine of another cluster', () => {
  it('is reported as belonging to another cluster, with no other finding or step', async () => {
    const other = new Project(sandbox.privateKey);
    try {
      const text = sandbox.clusterYaml('default_replication_num: 1\n', () => '', [host(2)]);
      other.compile(text.replace('cluster: sandbox', 'cluster: staging'));
      other.commit('a wrong address');
      for (const mode of ['plan', 'status', 'drift'] as const) {
        const { problems, findings, steps } = await other.run(mode);
        expect([problems.map(({ code, host }) => [code, host]), findings, steps]).toEqual([
          [['E_OTHER_CLUSTER', address(2)]],
          [],
          [],
        ]);
      }
      expect((await other.run('diagnose')).diagnoses.map(({ node, code }) => [node, code])).toEqual(
        [[address(2), 'D_OTHER_CLUSTER']],
      );
    } finally {
      other.remove();
    }
  });
});

describe('the `register` command', () => {
  it('adds an observer and a BE that were started by hand and may not register themselves', async () => {
    declare([0, 1, 2, 3]);
    // Start by hand as the README says. Root has a password that this machine does not know.
    cpSync(join(project.generated, 'hosts', address(3)), host(3).deployDir, { recursive: true });
    await compose(3, host(3).deployDir);
    const wanted = ['fe', 'be'].map(kind => `register starrocks-${kind} on ${address(3)}`);
    const titles = ({ steps }: RunReport) => steps.map(step => step.title);
    await expect
      .poll(async () => titles(await run('register', { dryRun: true })), { timeout: 60_000 })
      .toEqual(wanted);
    const report = await run('register');
    expect([report.problems, report.outcome, titles(report)]).toEqual([[], 'changed', wanted]);
    const roles = Object.fromEntries(report.frontends.map(row => [row['IP'], row['Role']]));
    expect([roles[address(3)], report.frontends.length]).toEqual(['OBSERVER', 4]);
    expect(report.backends.map(row => row['IP']).sort()).toEqual([0, 1, 2, 3].map(address));
    // `register` only registers; a deploy sets the label.
    await expect
      .poll(async () => (await run('verify')).findings.map(({ node, kind }) => `${node} ${kind}`), {
        timeout: 60_000,
      })
      .toEqual([`${address(3)}/starrocks-be wrong-location`]);
  });
});

describe('two deploys at once', () => {
  it('work one after the other: the second waits, says whose the lock is, and finds nothing left to do', async () => {
    declare(
      [0, 1, 2, 3],
      RECOMMENDED_RELEASE,
      ', be_conf: { load_process_max_memory_limit_percent: "5" }',
    );
    const waits: string[] = [];
    const reports = await Promise.all(
      ['first', 'second'].map(reason =>
        project.run('deploy', { starrocksPassword: PASSWORD, reason }, ({ activity }) => {
          if (activity?.startsWith('waiting for the lock of ') === true) waits.push(activity);
        }),
      ),
    );
    expect(reports.map(report => report.problems)).toEqual([[], []]);
    expect(reports.map(report => report.outcome).sort()).toEqual(['changed', 'unchanged']);
    const done = reports.flatMap(report => report.steps.map(step => step.title));
    expect(done.filter(title => /^(label|restart|register|start)/.test(title))).toEqual([
      `label starrocks-be on ${address(3)}`,
      `restart starrocks-be on ${address(3)}`,
    ]);
    expect([...new Set(waits)]).toEqual([
      expect.stringMatching(/^waiting for the lock of \S+@\S+ \(\S+\)$/),
    ]);
    expect((await run('drift')).outcome).toBe('converged');
  });
});

epilogue(() => {
  project.env = { STARROCKS_PASSWORD: PASSWORD };
  return { hosts: sandbox.hosts, project };
});
