import { readFileSync } from 'node:fs';
import { lexer } from 'marked';
import { describe, expect, it } from 'vitest';
import { parse } from 'yaml';
import { compile } from '#compiler/compile.ts';
import { VERSION } from '#deploy/base/version.ts';
import { newClusterYaml, userOwnedStarterFiles } from '#deploy/features/install/owner-files.ts';
import { bundledReleaseFiles } from '#deploy/features/install/program-files.ts';
import { isNewerProgramVersion } from '#deploy/features/install/program-version.ts';
import { isProjectPath } from '#deploy/features/install/project-copy.ts';
import type { ProgramRelease } from '#deploy/features/install/release.ts';
import {
  beforeYouUpdate,
  changelogSince,
  planUpdate,
  workflowPatch,
} from '#deploy/features/install/repository-update.ts';
import { headingSlugs } from '../../../check/heading-slugs.ts';

describe('a new repository', () => {
  it.each([1, 2, 3, 30])('gets a cluster.yaml for %i machines that compiles', count => {
    const hosts = Array.from({ length: count }, (_, at) => `10.0.0.${at + 1}`);
    const text = newClusterYaml({ name: 'analytics', hosts, version: '4.1.8' });
    const { clusterJson, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
    expect(diagnostics.filter(one => one.severity === 'error')).toEqual([]);
    expect(clusterJson?.hosts).toHaveLength(count);
  });

  it('gets one follower for two machines, because two followers would stop with either of them', () => {
    const text = newClusterYaml({
      name: 'analytics',
      hosts: ['10.0.0.1', '10.0.0.2'],
      version: '4.1.8',
    });
    const { clusterJson } = compile({ file: 'cluster.yaml', text, previous: null });
    expect(clusterJson?.hosts.map(({ fe }) => fe?.role)).toEqual(['follower', 'observer']);
  });

  it('keeps a cluster name with YAML syntax in it as plain text', () => {
    const name = 'a: {b} # c';
    expect(parse(newClusterYaml({ name, hosts: ['10.0.0.1'], version: '4.1.8' })).cluster).toBe(
      name,
    );
  });

  it('has no broken link in its Markdown pages', () => {
    const { action, workflows } = bundledReleaseFiles('');
    const files = new Map([
      ...userOwnedStarterFiles('analytics'),
      ...Object.entries(action),
      ...Object.entries(workflows),
    ]);
    const pages = [...files].filter(
      ([path]) => path.endsWith('.md') && !path.endsWith('CHANGELOG.md'),
    );
    const links = pages.flatMap(([path, text]) =>
      [...text.matchAll(/\]\((?!https?:)([^)]+)\)/g)].map(([, link = '']) => {
        const { pathname, hash } = new URL(link, `file:///${path}`);
        return { at: `${path}: ${link}`, to: pathname.slice(1), hash: hash.slice(1) };
      }),
    );
    const broken = links.filter(({ to, hash }) => {
      const text = files.get(to);
      // Only the compiler writes this one.
      if (text === undefined) return to !== 'generated/README.md';
      return hash !== '' && !headingSlugs(lexer(text)).has(hash);
    });
    expect(links.length).toBeGreaterThan(10);
    expect(broken.map(({ at }) => at)).toEqual([]);
  });
});

const release = (
  version: string,
  workflows: Record<string, string>,
  action: Record<string, string> = {},
): ProgramRelease => ({
  version,
  changelog: '',
  action,
  workflows,
});

describe('an update of this tool', () => {
  const old = release(
    '1.0.0',
    { 'a.yml': 'one', 'b.yml': 'one', 'c.yml': 'one', 'd.yml': 'one' },
    { 'gone.md': 'x' },
  );
  const next = release('1.1.0', {
    'a.yml': 'two',
    'b.yml': 'two',
    'c.yml': 'two',
    'd.yml': 'one',
    'e.yml': 'new',
  });
  const there = new Map([
    ['a.yml', 'one'] as const,
    ['b.yml', 'own words'] as const,
    ['d.yml', 'own words'] as const,
    ['gone.md', 'x'] as const,
  ]);

  it('overwrites unmodified workflows, and shows the diff for those that the owner changed', () => {
    expect(planUpdate(old, next, there, { mayWriteWorkflows: true })).toEqual({
      filesToWrite: new Map([
        ['a.yml', 'two'],
        ['e.yml', 'new'],
      ]),
      filesToRemove: ['gone.md'],
      manualWorkflowChanges: [{ path: 'b.yml', oldText: 'one', newText: 'two' }],
    });
  });

  it('writes no workflow where GitHub does not allow it', () => {
    const { filesToWrite, manualWorkflowChanges } = planUpdate(old, next, there, {
      mayWriteWorkflows: false,
    });
    expect([...filesToWrite.keys()]).toEqual([]);
    expect(manualWorkflowChanges.map(({ path }) => path)).toEqual(['a.yml', 'b.yml', 'e.yml']);
    expect(
      workflowPatch({ path: 'a.yml', oldText: 'one\n', newText: 'two\n' }).split('\n').slice(-2),
    ).toEqual(['-one', '+two']);
  });

  it('shows the changelog entries since the installed release', () => {
    const changelog =
      '# Changes\n\nWords.\n\n## 1.10.0\n\n- c\n\n## 1.9.0\n\n- b\n\n## 1.8.0\n\n- a\n';
    expect(changelogSince(changelog, '1.8.0')).toBe('## 1.10.0\n\n- c\n\n## 1.9.0\n\n- b');
    expect(changelogSince(changelog, '1.10.0')).toBe('');
    expect([
      isNewerProgramVersion('1.10.0', '1.9.9'),
      isNewerProgramVersion('1.9.9', '1.10.0'),
      isNewerProgramVersion('1.0.0', '1.0.0'),
    ]).toEqual([true, false, false]);
  });

  it('asks with only the parts of the changelog that a person must read before the update', () => {
    const changelog =
      '## 1.10.0\n\n### Before you update\n\n- c\n\n### Fixed\n\n- f\n\n## 1.9.0\n\n### New\n\n- n\n\n## 1.8.0\n\n### Before you update\n\n- a';
    expect(beforeYouUpdate(changelog)).toBe(
      '## 1.10.0\n\n### Before you update\n\n- c\n\n## 1.9.0\n\n## 1.8.0\n\n### Before you update\n\n- a',
    );
  });

  it('has a changelog that begins with this release', () => {
    const changelog = readFileSync('.github/actions/deploy/CHANGELOG.md', 'utf8');
    expect(/^## (.*)$/m.exec(changelog)?.[1]).toBe(VERSION);
  });
});

describe('a copy of the whole project', () => {
  it('never has its cluster.yaml, generated/ or LICENSE treated as removable files of the project', () => {
    const paths = [
      'cluster.yaml',
      'generated/cluster.json',
      'clusters/test/cluster.yaml',
      'LICENSE',
      '.gitignore',
      '.github/known_hosts',
      '.github/workflows/ours.yml',
      'tests/ours.sh',
      'compiler/compile.ts',
    ];
    expect(paths.filter(isProjectPath)).toEqual(['compiler/compile.ts']);
  });
});
