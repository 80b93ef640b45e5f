import { spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { COMPILE_COMMAND } from '#deploy/cli/commands/compile.ts';
import { checkOperatorsInCheckout } from '#deploy/cli/github-setup/operator-checks.ts';
import { codeOwnersFixCommand, readCodeOwnersGap } from '#deploy/remote/repository/code-owners.ts';
import { parseOperators, readOperators } from '#deploy/remote/repository/operators.ts';
import { Project } from '../../../e2e/project.ts';
import { three, yaml } from '../../planner/review/sides.ts';
import { gitIn } from './git-in.ts';

let project: Project;

beforeEach(() => {
  project = new Project('');
});

afterEach(() => {
  vi.restoreAllMocks();
  project.remove();
});

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project.folder, path)), { recursive: true });
  writeFileSync(join(project.folder, path), text);
}

const read = (path: string): string => readFileSync(join(project.folder, path), 'utf8');

describe('the list of operators', () => {
  const lines = '\ufeffolga\r\nuser-b\r\n';

  it.each([
    'olga, user-b',
    'olga,user-b,\n',
    'olga; user-b',
    '@olga @user-b # on call',
    'olga\tuser-b\nolga',
    'olga\ruser-b\r',
    '- olga\n- user-b\n',
    '* @olga\n* @user-b\n',
    '---\noperators:\n  - "@olga"\n  - \'user-b\'\n',
    'operators: [olga, user-b]',
    '["olga", "user-b"]',
    Buffer.from(lines, 'utf16le'),
    Buffer.from(lines, 'utf16le').swap16(),
    Buffer.from(lines.slice(1), 'utf16le'),
  ])('is read from %j', saved => {
    expect(parseOperators(saved)).toEqual({ logins: ['olga', 'user-b'], ignoredLines: [] });
  });

  it.each([
    'olga (on call)',
    'olga - on leave',
    'olga, @acme/ops',
    'olga@example.org',
    '- name: olga',
    '/.github/ @olga',
  ])('takes no name from the line %j, and reports it', line =>
    expect(parseOperators(`${line}\nrita`)).toEqual({ logins: ['rita'], ignoredLines: [line] }),
  );

  it('takes no name from a YAML list under another key', () => {
    expect(parseOperators('former:\n  - will\noperators:\n  - olga\n')).toEqual({
      logins: ['olga'],
      ignoredLines: ['former:', '- will'],
    });
  });

  it.each([
    '.github/OPERATORS',
    '.github/operators.txt',
    '.github/Operators.yml',
    '.github/.operators',
    '.github/operator',
    '.github/operaters',
    '.github/operators-list',
    '.github/workflows/operators',
    'OPERATORS',
  ])('allows nobody if it is saved as %s, and doctor names that file', path => {
    write(path, 'olga\n');
    expect(readOperators(project.folder)).toEqual({
      logins: [],
      ignoredLines: [],
      misnamedFile: path,
    });
    expect(checkOperatorsInCheckout(project.folder)).toMatchObject([
      { seen: expect.stringContaining(path) },
    ]);
  });

  it('allows nobody if it is a folder', () => {
    write('.github/operators/olga', '');
    expect(readOperators(project.folder)?.misnamedFile).toBe('.github/operators');
  });

  it('is not confused with a runbook, a folder of manifests, or a copy beside the real list', () => {
    write('.github/operations.md', 'olga\n');
    write('OPERATORS.md', 'Call us at night.\n');
    write('operators/kafka.yaml', 'kind: Deployment\n');
    expect(readOperators(project.folder)).toBeNull();
    write('.github/operators.bak', 'will\n');
    write('.github/operators', 'olga\n');
    expect(readOperators(project.folder)?.logins).toEqual(['olga']);
  });
});

describe('CODEOWNERS', () => {
  const FILE = '.github/CODEOWNERS';

  beforeEach(() => {
    project.compile(yaml(three));
    for (const stream of [process.stdout, process.stderr])
      vi.spyOn(stream, 'write').mockReturnValue(true);
  });

  const compile = (more: object = {}) =>
    COMPILE_COMMAND.run({
      cluster: join(project.folder, 'cluster.yaml'),
      out: project.generated,
      ...more,
    } as never);

  /** Asks git, whose patterns CODEOWNERS shares, for the last line that matches a path. */
  function ownersOf(path: string, file = FILE): string {
    const rules = read(file).split('\n');
    gitIn(project.folder, 'init', '-q');
    write('.git/info/exclude', rules.map(rule => rule.split(' ')[0]).join('\n'));
    const { stdout } = spawnSync('git', ['check-ignore', '-v', path], {
      cwd: project.folder,
      encoding: 'utf8',
    });
    return rules[Number(stdout.split(':')[1]) - 1]?.replace(/^\S+ /, '') ?? 'nobody';
  }

  it('is not written without a list of operators', () => {
    expect([compile(), existsSync(join(project.folder, FILE))]).toEqual([0, false]);
  });

  it('gives the people of the list every file that runs or decides with a secret', async () => {
    write('.github/operators', 'olga, rita\ngithub-merge-queue[bot]\n');
    await compile();
    const privileged = [
      '.github/actions/deploy/dist/index.cjs',
      '.github/actions/deploy/release.json',
      '.github/workflows/new.yml',
      '.github/operators',
      '.github/known_hosts',
      FILE,
      'package.json',
      '.npmrc',
      'node_modules/.bin/node',
      'elsewhere/.gitattributes',
      'cluster.yaml',
      'generated/cluster.json',
      'clusters/staging/cluster.yaml',
    ];
    expect(privileged.filter(path => ownersOf(path) !== '@olga @rita')).toEqual([]);
    expect(ownersOf('README.md')).toBe('nobody');
  });

  it('fails `compile --check` only once it has the block, and follows the list at the next compile', () => {
    write('.github/operators', 'olga\n');
    expect([compile({ check: true }), compile(), compile({ check: true })]).toEqual([0, 0, 0]);
    write('.github/operators', 'rita\n');
    expect([compile({ check: true }), compile(), ownersOf('.github/operators')]).toEqual([
      2,
      0,
      '@rita',
    ]);
  });

  it('keeps its owners while the list has a wrong name', async () => {
    write('.github/operators', 'olga\n');
    await compile();
    rmSync(join(project.folder, '.github/operators'));
    write('.github/operators.txt', 'olga\n');
    await compile();
    expect(ownersOf('.github/operators')).toBe('@olga');
  });

  it("of the user's own is changed only after the printed command, keeps all its lines, and ends with the block", async () => {
    write('.github/operators', 'olga\n');
    write('docs/CODEOWNERS', '*.md @docs');
    await compile();
    const gap = readCodeOwnersGap(project.folder);
    expect([read('docs/CODEOWNERS'), existsSync(join(project.folder, FILE))]).toEqual([
      '*.md @docs',
      false,
    ]);
    spawnSync('sh', ['-c', `npm() { :; }; ${gap && codeOwnersFixCommand(gap)}`], {
      cwd: project.folder,
    });
    await compile();
    write('docs/CODEOWNERS', `${read('docs/CODEOWNERS')}/.github @will\n`);
    expect([compile({ check: true }), compile(), readCodeOwnersGap(project.folder)]).toEqual([
      2,
      0,
      null,
    ]);
    expect(read('docs/CODEOWNERS')).toMatch(/^\*\.md @docs\n+\/\.github @will\n/);
    expect(
      ['.github/operators', 'docs/CODEOWNERS'].map(path => ownersOf(path, 'docs/CODEOWNERS')),
    ).toEqual(['@olga', '@olga']);
  });
});
