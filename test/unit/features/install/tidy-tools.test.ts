import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { getFileInfo } from 'prettier';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { writeFileAtomically } from '#compiler/command/command-io.ts';
import { prettierIgnoreUpdates } from '#deploy/features/install/prettier-ignore.ts';
import { BUNDLED_WORKFLOWS, PROGRAM_PATH } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';

const DRIFT = '.github/workflows/drift.yml';
const EMPTY_RELEASE = { version: '9.9.9', changelog: '', action: {}, workflows: {} };

describe('.prettierignore', () => {
  let top: string;
  let file: string;
  beforeEach(() => {
    top = mkdtempSync(join(tmpdir(), 'starrocks-ha-prettier-'));
    file = join(top, '.prettierignore');
    mkdirSync(join(top, '.git'));
  });
  afterEach(() => rmSync(top, { recursive: true }));

  function write(folder: string): void {
    for (const [path, text] of prettierIgnoreUpdates(folder))
      writeFileAtomically(join(folder, path), text);
  }

  it.each(['.', 'infra/[star] rocks'])(
    "hides our files in %s, and none of the owner's",
    async place => {
      const folder = join(top, place);
      write(folder);
      const ours = [
        PROGRAM_PATH,
        DRIFT,
        'generated/cluster.json',
        'clusters/staging/generated/README.md',
      ];
      for (const ignorePath of [file, join(folder, '.prettierignore')])
        for (const path of [
          ...ours,
          'cluster.yaml',
          '.github/workflows/lint.yml',
          'app/generated/api.ts',
        ])
          expect((await getFileInfo(join(folder, path), { ignorePath })).ignored, path).toBe(
            ours.includes(path),
          );
    },
  );

  it("keeps the owner's lines, line ends and exceptions, and is written once", () => {
    const own = `# /generated/\r\n!/${DRIFT}\r\nvendor`;
    writeFileSync(file, own);
    write(top);
    const [before, added] = readFileSync(file, 'utf8').split('\r\n\r\n');
    expect(before).toBe(own);
    expect(added).not.toMatch(/^\/generated|drift|[^\r]\n/m);
    expect(prettierIgnoreUpdates(top).size).toBe(0);
  });

  it('is not removed by an update that has no line to add', () => {
    const action = { '.prettierignore': 'a', '../.prettierignore': 'b' };
    const there = new Map(Object.entries(action));
    expect(
      planUpdate({ ...EMPTY_RELEASE, action }, EMPTY_RELEASE, there, { mayWriteWorkflows: true })
        .filesToRemove,
    ).toEqual([]);
  });
});

describe('an update of a workflow with another pin', () => {
  const pinned = (version: number, rest = ''): string =>
    `${BUNDLED_WORKFLOWS[DRIFT]?.replace(/checkout@.*/g, `checkout@${String(version).repeat(20)} # v${version}.0.1`)}${rest}`;
  const release = (text: string) => ({ ...EMPTY_RELEASE, workflows: { [DRIFT]: text } });
  const NEW = '# a new line\n';

  it.each([
    ['keeps a raised pin', pinned(21), pinned(20, NEW), pinned(21, NEW), 0],
    ['takes a still higher pin', pinned(21), pinned(22), pinned(22), 0],
    ['has nothing to do if only the pin differs', pinned(21), pinned(20), undefined, 0],
    ['takes a lowered pin for an edit', pinned(19), pinned(20, NEW), undefined, 1],
    ['sees an edit beside a raised pin', pinned(21, '# ours\n'), pinned(20, NEW), undefined, 1],
  ])('%s', (_, own, next, written, manual) => {
    const plan = planUpdate(release(pinned(20)), release(next), new Map([[DRIFT, own]]), {
      mayWriteWorkflows: true,
    });
    expect([plan.filesToWrite.get(DRIFT), plan.manualWorkflowChanges.length]).toEqual([
      written,
      manual,
    ]);
  });
});
