/** The commands with each supported Node, and with each npm, from the packages that their makers publish. */

import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join, resolve } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { Sandbox } from '../sandbox/sandbox.ts';
import { independentTests } from '../story-runner.ts';
import { npxCommand, publish } from './published.ts';
import { asDeclaredOn } from './result-sentences.ts';

/** GitHub's runner starts the bundle with Node 24. What npm hands on does not depend on the Node that runs it. */
const PAIRS = [
  [24, 11],
  [26, 12],
] as const;
const [NODES, NPMS] = [0, 1].map(at => [...new Set(PAIRS.map(pair => pair[at]))]) as [
  number[],
  number[],
];

const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-npms-'));
const packages = join(folder, 'packages');

interface Ended {
  readonly code: number;
  readonly stdout: string;
  readonly said: string;
}

function run(
  cwd: string,
  [program = '', ...args]: readonly string[],
  env: NodeJS.ProcessEnv,
): Promise<Ended> {
  return new Promise(ended => {
    execFile(program, args, { cwd, env, encoding: 'utf8' }, (error, stdout, stderr) =>
      ended({ code: error === null ? 0 : Number(error.code), stdout, said: stdout + stderr }),
    );
  });
}

interface Pair {
  readonly name: string;
  readonly bin: string;
}

/** Downloads all of them at once, some 100 MB. */
async function pairs(): Promise<readonly Pair[]> {
  mkdirSync(packages);
  writeFileSync(join(packages, 'package.json'), '{}');
  const wanted = [
    ...NODES.map(node => `node${node}@npm:node-${process.platform}-${process.arch}@${node}`),
    ...NPMS.map(npm => `npm${npm}@npm:npm@${npm}`),
  ];
  const command = [
    'npm',
    'install',
    '--no-audit',
    '--no-fund',
    '--no-engine-strict',
    '--ignore-scripts',
    ...wanted,
  ];
  const { code, said } = await run(packages, command, process.env);
  if (code !== 0) throw new Error(`Node and npm cannot be downloaded: ${said}`);
  return PAIRS.map(([node, npm]) => pair(node, npm));
}

function pair(node: number, npm: number): Pair {
  const [program, manager] = [
    join(packages, 'node_modules', `node${node}`),
    join(packages, 'node_modules', `npm${npm}`),
  ];
  const bin = join(folder, `node-${node}-npm-${npm}`);
  mkdirSync(bin);
  symlinkSync(join(program, 'bin/node'), join(bin, 'node'));
  for (const name of ['npm', 'npx'])
    symlinkSync(join(manager, `bin/${name}-cli.js`), join(bin, name));
  return { name: `Node ${node} with npm ${npm}`, bin };
}

const found = await pairs();

afterAll(() => rmSync(folder, { recursive: true, force: true }));

describe('the CLI under different Node and npm versions, which it downloads', () => {
  independentTests();

  let sandbox: Sandbox;
  let source: string;
  beforeAll(async () => {
    source = publish(join(folder, 'project'));
    sandbox = await Sandbox.start({ hosts: 3, first: 1, network: '127.0.23' });
  });
  afterAll(() => sandbox?.stop());

  it.each(found)('init, compile, deploy and status work with $name', async ({ bin }) => {
    const home = join(bin, 'home');
    const own = join(home, 'repository');
    mkdirSync(own, { recursive: true });
    // As actions/setup-node names it, with settings that npm does not know.
    const settings = join(home, 'settings');
    writeFileSync(
      settings,
      'electron_mirror=https://mirror.example\nnodedir=/usr\nhost=a\nsave-exact=true\n',
    );
    const env = {
      PATH: `${bin}${delimiter}${process.env['PATH']}`,
      HOME: home,
      SSH_PRIVATE_KEY: sandbox.privateKey,
      NPM_CONFIG_USERCONFIG: settings,
      npm_config_offline: 'true',
      npm_config_ignore_scripts: 'true',
    };
    writeFileSync(join(own, 'cluster.yaml'), sandbox.clusterYaml());
    expect(await run(own, [...npxCommand(source), 'init'], env)).toMatchObject({ code: 0 });
    expect(await run(own, ['npm', 'run', 'compile'], env)).toMatchObject({ code: 0 });

    const mistyped = await run(own, ['npm', 'run', 'deploy', '--dryrun'], env);
    expect(mistyped).toMatchObject({
      code: 1,
      said: expect.stringMatching(/deploy has no --dryrun|Unknown cli flag/),
    });
    const deployed = await run(own, ['npm', 'run', 'deploy', '--', '--yes'], env);
    expect(deployed).toMatchObject({ code: 0, said: expect.stringContaining(asDeclaredOn(3)) });
    const status = await run(own, ['npm', 'run', '--silent', 'status', '--', '--json'], env);
    expect(JSON.parse(status.stdout), status.said).toMatchObject({ outcome: 'converged' });

    // This project runs from its sources.
    const project = resolve('.');
    expect(await run(project, ['npm', 'run', 'compile', '--', '--check'], env)).toMatchObject({
      code: 0,
    });
    expect(await run(project, ['npm', 'start', '--', '--help'], env)).toMatchObject({ code: 0 });
    expect(existsSync(join(own, 'node_modules'))).toBe(false);
  });
});
