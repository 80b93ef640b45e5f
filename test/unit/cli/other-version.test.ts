import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import { checkRepositoryVersion } from '#deploy/cli/other-version.ts';
import { PROGRAM_PATH } from '#deploy/features/install/program-files.ts';
import { installCommand, runInstalled } from './installed.ts';
import { atTerminal } from './terminal.ts';

let home: string;
let top: string;
let env: Readonly<Record<string, string>>;

beforeEach(() => {
  home = mkdtempSync(join(tmpdir(), 'starrocks-ha-version-'));
  top = join(home, 'shop');
  env = installCommand(home);
});
afterEach(() => rmSync(home, { recursive: true }));

function repositoryWith(version: string): void {
  for (const [path, text] of [
    [PROGRAM_PATH, `${'// code\n'.repeat(100)}var VERSION="${version}";`],
    ['.github/actions/deploy/action.yml', ''],
    [
      'cluster.yaml',
      'cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 127.0.0.241\nhosts: [127.0.0.241, 127.0.0.242, 127.0.0.243]\n',
    ],
  ] as const) {
    mkdirSync(dirname(join(top, path)), { recursive: true });
    writeFileSync(join(top, path), text);
  }
}

describe('an installed command that is older than the repository', () => {
  beforeEach(() => repositoryWith('99.0.0'));

  it.each([
    ['compile', 'shop', 'npm run compile'],
    ['compile --cluster shop/cluster.yaml --out shop/generated', '.', 'npm run compile'],
    ['restart --yes --reason test', 'shop', 'npm run repair -- restart'],
    ['init shop --cluster staging --hosts 127.0.0.244', '.', 'npm run repair -- init'],
  ])('refuses `%s`, and names the command that works', (words, folder, way) => {
    const { code, stderr } = runInstalled(join(home, folder), env, ...words.split(' '));
    expect([code, stderr]).toEqual([1, expect.stringMatching(/^E_OTHER_VERSION .* has 99\.0\.0/)]);
    expect(stderr).toContain(`\`${way}\``);
    expect(['generated', 'clusters'].filter(name => existsSync(join(top, name)))).toEqual([]);
  });

  it('only warns before a command that reads, and keeps its JSON clean', () => {
    const { code, stdout, stderr } = runInstalled(top, env, 'compile', '--check', '--json');
    expect([code, stderr]).toEqual([2, expect.stringMatching(/^warning: .* has 99\.0\.0/)]);
    expect(() => JSON.parse(stdout)).not.toThrow();
  });
});

describe('an installed command that is newer than the repository', () => {
  const terminal = atTerminal({ question: /Go on with/ });
  beforeEach(() => repositoryWith('0.6.0'));

  it('warns a script, and goes on', () => {
    const { code, stderr } = runInstalled(top, env, 'compile');
    expect([code, stderr]).toEqual([
      0,
      expect.stringMatching(/^warning: .* has 0\.6\.0.*`starrocks-ha update`/),
    ]);
  });

  it('asks a person before a change, and Enter means no', async () => {
    terminal.answers = ['', 'y'];
    const check = () =>
      checkRepositoryVersion(top, { npmCall: 'npm run deploy', onlyReads: false });
    await expect(check()).rejects.toMatchObject({ problem: { code: 'E_OTHER_VERSION' } });
    await check();
    expect(terminal.answers).toEqual([]);
  });

  it('asks nothing with --yes, or before a command that reads', async () => {
    await checkRepositoryVersion(top, { npmCall: 'npm run deploy', onlyReads: false, yes: true });
    await checkRepositoryVersion(top, { npmCall: 'npm run status', onlyReads: true });
    expect(terminal.said).not.toContain('Go on');
  });
});

it("an installed command of the repository's version says nothing of versions", () => {
  repositoryWith(VERSION);
  expect(runInstalled(top, env, 'compile')).toMatchObject({ code: 0, stderr: '' });
});
