import { readFileSync, writeFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { compileWithBriefOutput } from '#compiler/command/compile-command.ts';
import { sha256 } from '#compiler/emit/sha256.ts';
import { diffGeneratedFolder } from '#deploy/remote/repository/check-generated.ts';
import {
  diffGeneratedSinceCommit,
  reviewChangesSinceCommit,
} from '#deploy/remote/repository/compare-commits.ts';
import { Project } from '../../../e2e/project.ts';
import { writeOldDigestsBack } from '../../../forged-digests.ts';
import { three, yaml } from '../../planner/review/sides.ts';
import { gitIn } from './git-in.ts';

const before = process.cwd();
const DIGESTS = 'generated/digests.txt';
const FOUR = [...three, '192.168.1.13'];
const WITH_UDF = yaml(FOUR, 'defaults: { fe_conf: { enable_udf: true } }\n');
let project: Project;
let base: string;

const git = (...args: string[]) => gitIn(project.folder, ...args);
const rewrite = (path: string, change: (text: string) => string) =>
  writeFileSync(path, change(readFileSync(path, 'utf8')));

function compile(text?: string): void {
  if (text !== undefined) writeFileSync('cluster.yaml', text);
  expect(compileWithBriefOutput({ cluster: 'cluster.yaml', out: 'generated' })).toBe(0);
}

function commit(): string {
  project.commit('a change');
  return git('rev-parse', 'HEAD');
}

const review = () =>
  reviewChangesSinceCommit(base, {
    clusterFile: 'cluster.yaml',
    generatedFolder: 'generated',
    knownHostsFile: 'none',
  });
const check = () => diffGeneratedSinceCommit(base, 'cluster.yaml', 'generated');
const FRESH = { differences: [], forgery: null };

beforeEach(() => {
  for (const stream of [process.stdout, process.stderr])
    vi.spyOn(stream, 'write').mockReturnValue(true);
  project = new Project('');
  process.chdir(project.folder);
  compile(yaml(FOUR));
  // As after an update of this program: no compile could compute these digests again.
  rewrite(DIGESTS, text => text.replaceAll(/\b[0-9a-f]{64}\b/g, digest => sha256(digest)));
  compile();
  base = commit();
});

afterEach(() => {
  vi.restoreAllMocks();
  process.chdir(before);
  project.remove();
});

describe('the folded files of a pull request', () => {
  it('cannot hide a restart, and the hint undoes the edit', async () => {
    const earlier = readFileSync(DIGESTS, 'utf8');
    compile(WITH_UDF);
    writeOldDigestsBack('generated', earlier);
    compile();
    commit();
    expect((await diffGeneratedFolder('cluster.yaml', 'generated')).differences).toEqual([]);
    const { found, forgery } = await review();
    expect([found.headline, forgery?.code]).toEqual([
      expect.stringMatching(/restarts \d FEs/),
      'E_STALE_GENERATED',
    ]);
    git(...(/`git (.*) && npm run compile`/.exec(forgery?.hint ?? '')?.[1]?.split(' ') ?? []));
    compile();
    expect(await check()).toMatchObject(FRESH);
  });

  it('cannot leave a digest behind for a later change', async () => {
    rewrite(
      DIGESTS,
      text => `${text}192.168.1.10 starrocks-fe ${'a'.repeat(64)} ${'b'.repeat(16)} - earlier\n`,
    );
    compile();
    expect((await check()).forgery?.code).toBe('E_STALE_GENERATED');
    expect((await review()).forgery?.code).toBe('E_STALE_GENERATED');
  });

  it('cannot move a port', async () => {
    rewrite('generated/cluster.json', text =>
      text.replace('"brpc_port": 8060', '"brpc_port": 8061'),
    );
    project.compile(yaml(FOUR));
    writeFileSync(DIGESTS, git('show', `${base}:${DIGESTS}`));
    const { compiled } = await check();
    expect(compiled?.clusterJson.hosts[0]?.be[0]?.ports.brpc_port).toBe(8060);
    expect((await review()).head.hosts[0]?.be[0]?.ports.brpc_port).toBe(8060);
  });

  it('pass after honest compiles, which keep the digests of an earlier version', async () => {
    compile(WITH_UDF);
    commit();
    compile(yaml(FOUR, 'allow_outage: true\n'));
    expect([await check(), (await review()).found.waves]).toMatchObject([FRESH, []]);
  });

  it('pass after a revert that brings back digests which the base has forgotten', async () => {
    compile(yaml(three));
    base = commit();
    git('restore', '--source=HEAD~', '.');
    expect(await check()).toMatchObject(FRESH);
    expect(await review()).toMatchObject({ isStale: false, forgery: null });
  });

  it('are only stale, and not forged, if nobody has compiled', async () => {
    writeFileSync('cluster.yaml', WITH_UDF);
    expect(await review()).toMatchObject({ isStale: true, forgery: null });
  });
});
