import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { Command } from 'commander';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { addClusterNameOption, programOf, runForClusters } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';

let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-clusters-'));
  mkdirSync(join(folder, '.git'));
  vi.stubEnv('npm_lifecycle_event', undefined);
  vi.spyOn(process, 'cwd').mockReturnValue(folder);
  vi.spyOn(process.stdout, 'write').mockReturnValue(true);
});

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
  process.exitCode = undefined;
  rmSync(folder, { recursive: true });
});

/** @param declares the name in the file; none for a file that says nothing */
function cluster(file: string, declares?: string, machine = 1): void {
  mkdirSync(dirname(join(folder, file)), { recursive: true });
  const text = `starrocks: { version: 4.1.8 }
master_host: 192.0.2.${machine}
default_replication_num: 1
hosts: [192.0.2.${machine}]
`;
  writeFileSync(join(folder, file), declares === undefined ? '' : `cluster: ${declares}\n${text}`);
}

/** Runs commands that only keep the options they were given. @returns `cluster generated known_hosts` of each run */
async function run(...words: string[]): Promise<string[]> {
  const seen: string[] = [];
  const program = new Command('starrocks-ha').exitOverride();
  for (const name of ['status', 'deploy', 'import'])
    program
      .command(name)
      .option('--cluster <file>', '', 'cluster.yaml')
      .option('--generated <folder>', '', 'generated')
      .option('--known-hosts <file>', '', '.github/known_hosts')
      .option('--hosts <addresses>')
      .option('--json')
      .action(({ cluster, generated, knownHosts }) => {
        seen.push(`${cluster} ${generated} ${knownHosts}`);
        process.exitCode = cluster.includes('staging') ? 2 : 0;
      });
  addClusterNameOption(program);
  process.exitCode = await runForClusters(program, COMMANDS, words);
  return seen;
}

const TOP = 'cluster.yaml generated .github/known_hosts';
const inFolder = (name: string): string =>
  `clusters/${name}/cluster.yaml clusters/${name}/generated .github/known_hosts`;

describe('a repository with a single cluster at its root', () => {
  it('needs no --cluster-name, and accepts only the name of that cluster', async () => {
    cluster('cluster.yaml', 'analytics');
    expect(await run('deploy')).toEqual([TOP]);
    expect(await run('deploy', '--cluster-name', 'analytics')).toEqual([TOP]);
    await expect(run('deploy', '--cluster-name', 'staging')).rejects.toMatchObject({
      problem: { code: 'E_UNKNOWN_CLUSTER', hint: 'Choose one: analytics (cluster.yaml).' },
    });
  });

  it('still runs the command when cluster.yaml does not exist yet', async () => {
    expect(await run('deploy')).toEqual([TOP]);
  });
});

it('a repository in a folder named clusters is not taken for a cluster of another one', async () => {
  cluster('clusters/infra/cluster.yaml', 'analytics');
  mkdirSync(join(folder, 'clusters/infra/.git'));
  mkdirSync(join(folder, 'clusters/infra/generated'));
  vi.mocked(process.cwd).mockReturnValue(join(folder, 'clusters/infra'));
  expect(await run('deploy')).toEqual([TOP]);
});

describe('a repository with several clusters', () => {
  beforeEach(() => {
    cluster('cluster.yaml', 'analytics');
    cluster('clusters/staging/cluster.yaml', 'analytics-staging');
    cluster('clusters/production/cluster.yaml');
  });

  it('runs `status` for all clusters and exits with the worst exit code', async () => {
    expect(await run('status')).toEqual([TOP, inFolder('production'), inFolder('staging')]);
    expect(process.exitCode).toBe(2);
  });

  it.each([['deploy'], ['import'], ['status', '--json'], ['status', '--hosts', '192.0.2.1']])(
    'refuses a command that needs --cluster-name: %s %s',
    async (...words) => {
      await expect(run(...words)).rejects.toMatchObject({
        problem: {
          code: 'E_SEVERAL_CLUSTERS',
          hint: 'Choose one with --cluster: analytics (cluster.yaml), production (clusters/production/cluster.yaml), staging (clusters/staging/cluster.yaml).',
        },
      });
    },
  );

  it('selects a cluster by --cluster-name or by the current folder', async () => {
    expect(await run('deploy', '--cluster-name', 'staging')).toEqual([inFolder('staging')]);
    expect(await run('deploy', '--cluster-name', 'analytics')).toEqual([TOP]);
    // `npm run` starts the program at the top, wherever it was typed.
    vi.stubEnv('npm_lifecycle_event', 'deploy');
    vi.stubEnv('INIT_CWD', join(folder, 'clusters/staging/generated'));
    mkdirSync(join(folder, 'clusters/staging/generated'));
    expect(await run('deploy')).toEqual([inFolder('staging')]);
    vi.stubEnv('npm_lifecycle_event', undefined);
    vi.mocked(process.cwd).mockReturnValue(join(folder, 'clusters/staging'));
    expect(await run('deploy')).toEqual(['cluster.yaml generated ../../.github/known_hosts']);
    expect(await run('deploy', '--cluster-name', 'production')).toEqual([
      '../production/cluster.yaml ../production/generated ../../.github/known_hosts',
    ]);
  });

  it.each(['staging', 'clusters/staging', './clusters/staging/', 'clusters/staging/cluster.yaml'])(
    'selects all files of a cluster by --cluster %s',
    async given => {
      for (const command of ['deploy', 'status', 'import'])
        expect(await run(command, '--cluster', given)).toEqual([inFolder('staging')]);
    },
  );

  it('takes another path in --cluster as it is, and refuses an unknown name or a second one', async () => {
    expect(await run('deploy', '--cluster', 'analytics')).toEqual([TOP]);
    expect(await run('deploy', '--cluster', 'draft.yaml')).toEqual([
      'draft.yaml generated .github/known_hosts',
    ]);
    await expect(run('deploy', '--cluster', 'stagign')).rejects.toMatchObject({
      problem: { code: 'E_UNKNOWN_CLUSTER' },
    });
    await expect(
      run('deploy', '--cluster', 'staging', '--cluster-name', 'production'),
    ).rejects.toMatchObject({
      problem: { code: 'E_INPUT' },
    });
  });

  it('keeps an explicit --generated path as it was given', async () => {
    expect(await run('deploy', '--generated', 'elsewhere')).toEqual([
      'cluster.yaml elsewhere .github/known_hosts',
    ]);
    expect(await run('deploy', '--cluster-name', 'staging', '--generated', 'elsewhere')).toEqual([
      'clusters/staging/cluster.yaml elsewhere .github/known_hosts',
    ]);
  });

  it('lets `import --cluster-name` add a cluster, and refuses a name like ../test', async () => {
    expect(await run('import', '--cluster-name', 'test')).toEqual([inFolder('test')]);
    await expect(run('import', '--cluster-name', '../test')).rejects.toMatchObject({
      problem: { code: 'E_CLUSTER_FOLDER' },
    });
  });
});

describe('invalid or ambiguous cluster names', () => {
  it.each(['Staging', 'staging approval', 'staging-approval', 'approval', '$(reboot)', '-x'])(
    'are refused: the folder %s',
    async name => {
      cluster(`clusters/${name}/cluster.yaml`, 'staging');
      await expect(run('status')).rejects.toMatchObject({
        problem: {
          code: 'E_CLUSTER_FOLDER',
          message: expect.stringContaining(`clusters/${name} `),
        },
      });
    },
  );

  it.each([
    ['analytics', 'staging', 'staging'],
    ['staging', 'staging', 'other'],
  ])(
    'are refused as duplicates: %s at the root, and the folder %s, which declares %s',
    async (top, name, declares) => {
      cluster('cluster.yaml', top);
      cluster(`clusters/${name}/cluster.yaml`, declares);
      cluster('clusters/third/cluster.yaml', 'staging');
      await expect(run('status')).rejects.toMatchObject({
        problem: {
          code: 'E_CLUSTER_TWICE',
          message: expect.stringMatching(/\.yaml and .+\.yaml .+ staging\.$/),
        },
      });
    },
  );
});

describe('the real command line in a repository with several clusters', () => {
  function program(...words: string[]) {
    const [runner, main] = ['compiler/run.mjs', '.github/actions/deploy/src/main.ts'].map(file =>
      join(import.meta.dirname, '../../..', file),
    );
    const env = { PATH: process.env['PATH'], HOME: folder };
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      [runner ?? '', main ?? '', ...words],
      {
        cwd: folder,
        env,
        encoding: 'utf8',
      },
    );
    return { code: status, said: stdout + stderr };
  }

  it('has --cluster wherever it has --cluster-name', () => {
    const has = ({ options }: Command, flag: string) => options.some(({ long }) => long === flag);
    const lacking = programOf(COMMANDS).commands.filter(
      one => has(one, '--cluster-name') && !has(one, '--cluster'),
    );
    expect(lacking.map(one => one.name())).toEqual([]);
  });

  it('compiles all clusters, and refuses to deploy without --cluster-name', () => {
    cluster('clusters/staging/cluster.yaml', 'staging', 1);
    cluster('clusters/production/cluster.yaml', 'production', 2);
    expect(program('compile')).toMatchObject({ code: 0 });
    for (const name of ['staging', 'production'])
      expect(
        readFileSync(join(folder, `clusters/${name}/generated/cluster.json`), 'utf8'),
      ).toContain(`"${name}"`);
    expect(existsSync(join(folder, 'generated'))).toBe(false);
    expect(program('deploy')).toEqual({
      code: 1,
      said: expect.stringMatching(/^E_SEVERAL_CLUSTERS /),
    });
    expect(program('destroy', '--cluster', 'staging')).toEqual({
      code: 0,
      said: expect.stringContaining('192.0.2.1'),
    });
    cluster('clusters/production/cluster.yaml', 'production', 1);
    const both =
      /production \(clusters\/production\/.+ and staging \(clusters\/staging\/.+ staging \(.+ and production \(/s;
    expect(program('compile')).toEqual({ code: 1, said: expect.stringMatching(both) });
  });
});
