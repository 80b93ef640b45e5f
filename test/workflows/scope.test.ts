import { execFileSync } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import SAMPLE_MACHINES from '#deploy/remote/repository/sample-machines.json' with { type: 'json' };
import { Project } from '../e2e/project.ts';
import { gitIn } from '../unit/remote/repository/git-in.ts';
import { sampleClusterYaml } from './act.ts';

const SOURCES = '.github/actions/deploy/src';
let project: Project;

function write(path: string, text: string): void {
  mkdirSync(dirname(join(project.folder, path)), { recursive: true });
  writeFileSync(join(project.folder, path), text);
}

const head = (): string => gitIn(project.folder, 'rev-parse', 'HEAD');
const release = (commit: string) =>
  write(
    `${SOURCES}/features/install/earlier-releases.json`,
    JSON.stringify({ releases: { '0.1.0': commit } }),
  );

beforeEach(() => {
  project = new Project('');
  project.compile(sampleClusterYaml());
  write(`${SOURCES}/remote/repository/sample-machines.json`, JSON.stringify(SAMPLE_MACHINES));
  project.commit('the first release');
  release(head());
  project.commit('the project');
});

afterEach(() => project.remove());

/** Returns the outputs that are true. Whenever one is not, the summary must say why. */
function scope(name: string, event: object = {}, type = 'branch', more: object = {}): string[] {
  const [output, summary] = ['output', 'summary'].map(file =>
    join(project.folder, '.git', file),
  ) as [string, string];
  for (const file of [output, summary]) writeFileSync(file, '');
  write('.git/event', JSON.stringify(event));
  const files = {
    GITHUB_OUTPUT: output,
    GITHUB_STEP_SUMMARY: summary,
    GITHUB_EVENT_PATH: '.git/event',
  };
  const env = {
    PATH: process.env['PATH'],
    GITHUB_EVENT_NAME: name,
    GITHUB_REF_TYPE: type,
    ...files,
    ...more,
  };
  execFileSync(process.execPath, [resolve('.ci/scope.mjs')], { cwd: project.folder, env });
  const runs = readFileSync(output, 'utf8').match(/\w+(?==true)/g) ?? [];
  expect(readFileSync(summary, 'utf8').includes('left out, because')).toBe(runs.length < 2);
  return [...runs];
}

const PUBLIC = { repository: { private: false } };
const ALL = ['quick', 'all'];

describe("this project's tests", () => {
  it('run at the first push, every night and for a tag, without any setting', () => {
    expect([
      scope('push', { before: '0'.repeat(40) }),
      scope('schedule', PUBLIC),
      scope('push', {}, 'tag'),
    ]).toEqual([ALL, ALL, ALL]);
  });

  it.each([{ private: true }, { private: true, is_template: true }, undefined])(
    'run at night in the repository %j only if its owner asks for that',
    repository => {
      const night = (STARROCKS_NIGHTLY: string) =>
        scope('schedule', { repository }, 'branch', { STARROCKS_NIGHTLY });
      expect([night(''), night('false'), night('true')]).toEqual([[], [], ALL]);
      expect([
        scope('workflow_dispatch', { repository }),
        scope('push', { repository }, 'tag'),
      ]).toEqual([ALL, ALL]);
    },
  );

  it("run in a repository with a real cluster only for a change of the tool's code, by hand, or in a template", () => {
    const before = head();
    project.compile(sampleClusterYaml().replaceAll('192.168.1.', '192.0.2.'));
    project.commit('my machines');
    expect([
      scope('push', { before }),
      scope('schedule', PUBLIC),
      scope('push', {}, 'tag'),
    ]).toEqual([[], [], []]);
    expect([
      scope('workflow_dispatch'),
      scope('schedule', { repository: { private: false, is_template: true } }),
    ]).toEqual([ALL, ALL]);
    write('compiler/compile.ts', '');
    project.commit('a change of the project');
    expect(scope('push', { before })).toEqual(ALL);
  });

  it("do not run at night in a repository whose real cluster has the sample's addresses", () => {
    write('.github/known_hosts', '');
    expect(scope('schedule', PUBLIC)).toEqual([]);
  });

  it('are limited to `npm test` if the git history of earlier releases is missing', () => {
    release('1'.repeat(40));
    expect(scope('push', { before: '0'.repeat(40) })).toEqual(['quick']);
  });
});
