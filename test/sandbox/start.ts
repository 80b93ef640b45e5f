/**
 * `npm start`: a cluster of three hosts on this machine, deployed by the real engine, then a fourth one.
 * `npm start -- --keep` leaves it up until Ctrl-C.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { styleText } from 'node:util';
import { Command } from 'commander';
import { shellLine } from '#compiler/base/shell-words.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { DeployError } from '#deploy/base/error.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { processArgsWithSwallowedNpmFlags } from '#deploy/cli/npm-flags.ts';
import { nodeTable } from '#deploy/report/node-table.ts';
import { problemText } from '#deploy/report/note-renderers.ts';
import {
  createLiveProgressView,
  createLogProgressView,
  type ProgressView,
} from '#deploy/report/progress.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { runResultSentence } from '#deploy/report/run-result.ts';
import { trackProgress } from '#deploy/run/waits/track-progress.ts';
import { withoutFirewallLine, withStarrocks } from '../e2e/cluster-yaml.ts';
import { Project } from '../e2e/project.ts';
import { freePlace, Sandbox } from './sandbox.ts';

const program = new Command('start').option('--keep', 'leave the cluster up until Ctrl-C');
const { keep } = program
  .parse(processArgsWithSwallowedNpmFlags(program), { from: 'user' })
  .opts<{ keep?: boolean }>();
const { stdout } = process;
const colour = stdout.isTTY && !process.env['NO_COLOR'] ? 'always' : 'never';
const write = (text: string) => void stdout.write(text);
const heading = (text: string) =>
  write(`\n${colour === 'always' ? styleText('bold', text) : text}\n`);

/** Root's password, for as long as this sandbox lives. */
const PASSWORD = randomBytes(8).toString('hex');

const room = () => ({
  terminalWidth: stdout.isTTY ? stdout.columns || 80 : Number.POSITIVE_INFINITY,
  showsAllColumns: false,
});

function view(): ProgressView {
  if (!stdout.isTTY) return createLogProgressView({ write });
  const size = () => ({ columns: stdout.columns ?? 80, rows: stdout.rows ?? 24 });
  return createLiveProgressView({ write, size, now: () => performance.now(), colour });
}

async function deploy(project: Project): Promise<RunReport> {
  const progress = view();
  const ticking = setInterval(() => progress.tick(), 200);
  const shown = new Set<string>();
  const tell = trackProgress(progress);
  try {
    const report = await project.run('deploy', {}, event => {
      // Steps stay on the screen; waits disappear when they are over.
      if (
        event.activity !== null &&
        event.service !== null &&
        !event.activity.startsWith('waiting') &&
        !shown.has(event.activity)
      ) {
        shown.add(event.activity);
        if (stdout.isTTY) progress.print(`  ${event.activity}`);
      }
      tell(event);
    });
    progress.done();
    write(`${runResultSentence(report)}\n`);
    for (const problem of report.problems) write(`${problemText(problem, colour)}\n`);
    if (report.outcome !== 'changed')
      throw new Error(
        report.problems.length > 0
          ? 'The deploy stopped for the reason above.'
          : 'The deploy did not do what it should: this is a defect, please report it.',
      );
    return report;
  } finally {
    progress.done();
    clearInterval(ticking);
  }
}

async function play(sandbox: Sandbox, project: Project): Promise<void> {
  const clusterYaml = () =>
    withStarrocks(withoutFirewallLine(sandbox.clusterYaml()), { password: 'default' });
  heading('cluster.yaml: three machines');
  write(
    clusterYaml()
      .replace(/, deploy_dir.*\}/g, ' }')
      .replace(/^defaults.*\n/m, ''),
  );
  heading('1. Deploy: compile, look, plan, bring up, verify');
  project.compile(clusterYaml());
  await deploy(project);
  heading('2. One more machine: one more line in cluster.yaml');
  const added = await sandbox.addHost();
  write(`  - ${added.address}\n`);
  project.compile(clusterYaml());
  const report = await deploy(project);
  heading('SHOW FRONTENDS');
  write(nodeTable('frontends', report.frontends, room()));
  heading('SHOW BACKENDS');
  write(nodeTable('backends', report.backends, room()));
}

/** Gives the sandbox's folder the npm scripts of a repository. They run there, so they never see the clone's cluster. */
function writeNpmScripts(project: Project): void {
  const clone = resolve(import.meta.dirname, '../..');
  const sources = ['compiler/run.mjs', '.github/actions/deploy/src/main.ts'].map(path =>
    join(clone, path),
  );
  const call = `STARROCKS_PASSWORD=${PASSWORD} SSH_PRIVATE_KEY="$(cat ${shellLine([project.keepKey()])})" ${shellLine(['node', ...sources])}`;
  const named = COMMANDS.filter(({ npmScriptDocs }) => npmScriptDocs !== undefined);
  const scripts = {
    ...Object.fromEntries(named.map(({ name }) => [name, `${call} ${name}`])),
    repair: call,
  };
  writeFileSync(
    join(project.folder, 'package.json'),
    `${JSON.stringify({ private: true, scripts }, null, 2)}\n`,
  );
}

async function hold(sandbox: Sandbox, project: Project, port: number): Promise<void> {
  writeNpmScripts(project);
  heading('The sandbox stays up until you press Ctrl-C.');
  const [host] = sandbox.hosts;
  write(`In another terminal, go to its folder:
  cd ${shellLine([project.folder])}
  npm run status
Change cluster.yaml there, then:
  npm run compile
  npm run deploy
StarRocks is simulated: it answers SHOW FRONTENDS and SHOW BACKENDS, but runs
no queries. A MySQL client reaches it with:
  mysql -h ${host?.address} -P ${port} -u root -p${PASSWORD}
`);
  await new Promise<void>(done =>
    process.once('SIGINT', () => done()).once('SIGTERM', () => done()),
  );
}

async function main(): Promise<void> {
  // At normal speed a person would mostly wait: a real FE sends heartbeats only every five seconds.
  const place = await freePlace(4);
  const port = 9030 + place.shift;
  if (place.shift > 0)
    write(
      `Another program uses a port of StarRocks here, so this cluster has others: ${port} for MySQL.\n`,
    );
  const sandbox = await Sandbox.start({
    version: RECOMMENDED_RELEASE,
    hosts: 3,
    env: { STANDIN_START_MS: '800' },
    hidesOthers: true,
    ...place,
  });
  const project = new Project(sandbox.privateKey);
  project.env = { STARROCKS_PASSWORD: PASSWORD };
  const end = () =>
    void sandbox
      .stop()
      .finally(() => project.remove())
      .finally(() => process.exit(130));
  process.once('SIGINT', end).once('SIGTERM', end);
  try {
    await play(sandbox, project);
    if (keep) {
      process.removeListener('SIGINT', end).removeListener('SIGTERM', end);
      await hold(sandbox, project, port);
    }
  } finally {
    await sandbox.stop();
    project.remove();
  }
  write(
    '\nEverything is stopped and removed. To deploy to machines of your own: README.md, "The first cluster in three minutes".\n',
  );
}

main().catch(error => {
  write(
    error instanceof DeployError
      ? `${problemText(error.problem, colour)}\n`
      : `${error instanceof Error ? error.message : error}\n`,
  );
  process.exitCode = 1;
});
