import { execFileSync, spawnSync } from 'node:child_process';
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { hasTools, tools } from './act.ts';

/** Two linters of other projects. Each finds problems that the other one and our own rules miss. */
describe.skipIf(!hasTools)('linters', () => {
  let folder: string;
  const deploy = '.github/workflows/deploy-cluster.yml';

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-linters-'));
    cpSync('.github/workflows', join(folder, '.github/workflows'), { recursive: true });
    for (const file of ['action.yml', 'dist/index.cjs']) {
      cpSync(join('.github/actions/deploy', file), join(folder, '.github/actions/deploy', file));
    }
    execFileSync('git', ['init', '-q', folder]);
  });

  afterEach(() => rmSync(folder, { recursive: true, force: true }));

  function change(file: string, from: string, to: string): void {
    const path = join(folder, file);
    const before = readFileSync(path, 'utf8');
    const after = before.replace(from, to);
    expect(after).not.toBe(before);
    writeFileSync(path, after);
  }

  function run(program: string, ...args: string[]): string {
    const { stdout, status, error } = spawnSync(resolve(tools, program), args, {
      cwd: folder,
      encoding: 'utf8',
    });
    if (error !== undefined || status === null) throw error ?? new Error(`${program} was ended`);
    return stdout;
  }

  const actionlint = (): string => run('actionlint', '-no-color', '-oneline');

  interface Found {
    readonly ident: string;
    readonly determinations: { readonly severity: string };
    readonly ignored: boolean;
  }
  const zizmor = (): string[] =>
    (
      JSON.parse(
        run('zizmor', '--offline', '--no-progress', '--quiet', '--format=json', '.github'),
      ) as Found[]
    )
      .filter(
        ({ ignored, determinations }) => !ignored && determinations.severity !== 'Informational',
      )
      .map(({ ident }) => ident);

  it('actionlint finds no problem in the workflows', () => {
    expect(actionlint()).toBe('');
  });

  it('actionlint detects an expression that reads an undefined job output', () => {
    change(deploy, 'needs.plan.outputs.changed', 'needs.plan.outputs.differs');
    expect(actionlint()).toContain('property "differs" is not defined');
  });

  it('zizmor has no finding above informational, except those ignored by a comment', () => {
    expect(zizmor()).toEqual([]);
  });

  it('zizmor detects a template injection in a script', () => {
    change(
      deploy,
      "echo 'The next job says who approved this run, if anybody did.'",
      "echo '${{ github.event.head_commit.message }}'",
    );
    expect(zizmor()).toContain('template-injection');
  });

  it('every `zizmor: ignore` comment gives a reason', () => {
    for (const file of readdirSync('.github/workflows').filter(name => name.endsWith('.yml'))) {
      const ignored =
        readFileSync(join('.github/workflows', file), 'utf8').match(/zizmor: ignore.*/g) ?? [];
      for (const line of ignored)
        expect(line, file).toMatch(/^zizmor: ignore\[[a-z-]+\] \w+( \S+){4}/);
    }
  });
});
