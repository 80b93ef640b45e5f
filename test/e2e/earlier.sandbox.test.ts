import { spawn } from 'node:child_process';
import { cpSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { isNewerProgramVersion } from '#deploy/features/install/program-version.ts';
import { hasRelease, OLD_RELEASES, PREVIOUS_VERSION, unpackRelease } from '../old-release.ts';
import { program } from '../program.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { withoutFirewallLine } from './cluster-yaml.ts';
import { epilogue } from './epilogue.ts';
import { Project } from './project.ts';

const BUNDLE = ['.github/actions/deploy/dist/index.cjs'];

/** 0.1.0 had no command in its bundle. */
const FROM_SOURCES = {
  compiler: [resolve('compiler/run.mjs'), 'compiler/main.ts'],
  deployer: [resolve('compiler/run.mjs'), '.github/actions/deploy/src/cli/main.ts'],
};

const RELEASES = OLD_RELEASES.map(release => ({
  release,
  consent: isNewerProgramVersion(release, '0.11.0') ? ['--yes'] : [],
  ...(release === '0.1.0' ? FROM_SOURCES : { compiler: BUNDLE, deployer: BUNDLE }),
}));

/** Runs in another process, because this one runs the SSH servers of the machines. */
async function node(cwd: string, ...args: string[]): Promise<string> {
  const child = spawn('node', args, { cwd });
  let said = '';
  for (const stream of [child.stdout, child.stderr]) stream.on('data', chunk => (said += chunk));
  const code = await new Promise(done => child.once('close', done));
  expect(code, said).toBe(0);
  return said;
}

independentTests();

describe.skipIf(!hasRelease('0.1.0')).each(RELEASES)(
  'a cluster that starrocks-ha $release deployed',
  old => {
    let sandbox: Sandbox;
    let project: Project;
    /** The folder with the earlier release. */
    let earlier: string;

    const containers = () =>
      sandbox.hosts.flatMap(({ engine }) =>
        engine.containers.map(({ id, startedAt }) => `${id} ${startedAt}`),
      );

    beforeAll(async () => {
      sandbox = await Sandbox.start({ hosts: 3, first: 251 });
      project = new Project(sandbox.privateKey);
      earlier = mkdtempSync(join(tmpdir(), 'starrocks-ha-earlier-'));
      unpackRelease(old.release, earlier);
      symlinkSync(resolve('node_modules'), join(earlier, 'node_modules'));
      rmSync(join(earlier, 'generated'), { recursive: true });
      writeFileSync(join(earlier, 'cluster.yaml'), withoutFirewallLine(sandbox.clusterYaml()));
      await node(earlier, ...old.compiler, 'compile');
      await node(
        earlier,
        ...old.deployer,
        'deploy',
        ...old.consent,
        '--identity',
        project.keepKey(),
      );
    });

    afterAll(async () => {
      await sandbox?.stop();
      project?.remove();
      rmSync(earlier, { recursive: true, force: true });
    });

    /** Returns the statements that the FEs' audit logs get during `work`, without the one that begins each session. */
    async function statementsOf(work: () => Promise<unknown>): Promise<string[]> {
      const onEach = (command: string) =>
        Promise.all(
          sandbox.hosts.map(host => host.run(`${command} ${host.deployDir}/log/fe/fe.audit.log`)),
        );
      await onEach(': >');
      await work();
      return (await onEach('cat'))
        .flatMap(({ stdout }) => stdout.match(/(?<=\|Stmt=)(?!SET sql_dialect)[^|]*/g) ?? [])
        .sort();
    }

    let idleStatements: readonly string[] = [];

    if (old.release === PREVIOUS_VERSION)
      it('is deployed again by that version, with nothing to do', async () => {
        idleStatements = await statementsOf(() =>
          node(earlier, ...old.deployer, 'deploy', ...old.consent, '--identity', project.keepKey()),
        );
        expect(idleStatements).toContain('SHOW BACKENDS');
      });

    it('keeps every container, every process and its history after an update of starrocks-ha', async () => {
      const before = containers();
      cpSync(join(earlier, 'generated'), project.generated, { recursive: true });
      writeFileSync(
        join(project.folder, 'cluster.yaml'),
        sandbox.clusterYaml().replace('firewall: false', 'firewall: true'),
      );
      await node(project.folder, ...program(), 'compile');
      expect((await project.run('deploy')).problems).toEqual([]);
      expect([before.length, containers(), (await project.run('deploy')).outcome]).toEqual([
        6,
        before,
        'unchanged',
      ]);
      const history = await node(
        project.folder,
        ...program(),
        'history',
        '--json',
        '--identity',
        project.keepKey(),
      );
      expect(history).toMatch(/(bootstrap|found) the cluster/);
    });

    if (old.release === PREVIOUS_VERSION)
      it('gets only four more statements from a deploy with nothing to do than before the update: the search for rows without a backup, and the age of the metadata', async () => {
        const sent = await statementsOf(() => project.run('deploy'));
        expect(sent).toContain('SHOW BACKENDS');
        expect(sent).toContain("SHOW PROC '/statistic'");
        expect(sent.filter(text => text.startsWith("SHOW PROC '/dbs"))).toHaveLength(3);
        expect(sent.filter(text => text.startsWith('ADMIN EXECUTE')).length).toBeLessThanOrEqual(1);
        expect(sent.length, sent.join('\n')).toBeLessThanOrEqual(idleStatements.length + 4);
      });

    // 0.2.0 wrote the same files for this cluster as this release.
    if (old.release !== '0.1.0') return;

    it('restarts each node once (BEs, followers, then the leader) if generated/ is deleted and compiled again', async () => {
      rmSync(project.generated, { recursive: true });
      project.compile(sandbox.clusterYaml());
      const before = await project.run('status');
      const report = await project.run('deploy');
      expect(report.problems).toEqual([]);
      const restarts = report.steps
        .filter(step => step.title.startsWith('restart '))
        .map(step => step.title);
      const [first, second, third] = sandbox.hosts.map(host => host.address);
      expect(restarts.slice(0, 3).sort()).toEqual(
        [first, second, third].map(host => `restart starrocks-be on ${host}`),
      );
      expect(restarts.slice(3)).toEqual(
        [second, third, first].map(host => `restart starrocks-fe on ${host}`),
      );
      expect(report.findings.filter(finding => finding.severity === 'error')).toEqual([]);
      const id = (rows: readonly Record<string, string>[]) =>
        new Set(rows.map(row => row['ClusterId']));
      expect(id(report.frontends)).toEqual(id(before.frontends));
      expect((await project.run('deploy')).outcome).toBe('unchanged');
    });

    epilogue(() => ({ hosts: sandbox.hosts, project }));
  },
);
