import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { VERSION } from '#deploy/base/version.ts';
import released from '#deploy/features/install/earlier-releases.json' with { type: 'json' };
import { isAsReleased } from '#deploy/features/install/earlier-releases.ts';
import { versionOfWorkflow } from '#deploy/features/install/outdated-workflows.ts';
import { BUNDLED_WORKFLOWS } from '#deploy/features/install/program-files.ts';
import { planUpdate } from '#deploy/features/install/repository-update.ts';
import { hasRelease } from '../../../old-release.ts';

describe.skipIf(!hasRelease('0.4.0'))(
  'a workflow file that is still from an earlier release of this tool',
  () => {
    const path = '.github/workflows/repair.yml';
    const today = readFileSync(path, 'utf8');
    const release = { version: '9.9.9', changelog: '', action: {}, workflows: { [path]: today } };
    const earlier = () =>
      execFileSync('git', ['show', `${released.releases['0.4.0']}:${path}`], { encoding: 'utf8' });

    it('is replaced by `update` in a terminal, even if the tool itself is already up to date', () => {
      expect(
        planUpdate(release, release, new Map([[path, earlier()]]), {
          mayWriteWorkflows: true,
        }).filesToWrite.get(path),
      ).toBe(today);
    });

    it('is replaced also after Dependabot has raised a pin, and keeps that pin', () => {
      const raised = (text: string) =>
        text.replace(/checkout@.*/g, `checkout@${'a'.repeat(40)} # v99.0.0`);
      const { filesToWrite } = planUpdate(release, release, new Map([[path, raised(earlier())]]), {
        mayWriteWorkflows: true,
      });
      expect(filesToWrite.get(path)).toBe(raised(today));
    });

    it('is named with its changes if its owner has edited it, until it has the line of the new version', () => {
      const changes = (text: string) =>
        planUpdate(release, release, new Map([[path, `${text}# ours\n`]]), {
          mayWriteWorkflows: true,
        }).manualWorkflowChanges;
      expect([changes(earlier()).length, changes(today).length]).toEqual([1, 0]);
    });

    it('brings a new workflow along, which stays away if its owner deletes it later', () => {
      const all = { ...release, workflows: BUNDLED_WORKFLOWS };
      const written = (text: string) => [
        ...planUpdate(all, all, new Map([[path, text]]), {
          mayWriteWorkflows: true,
        }).filesToWrite.keys(),
      ];
      expect([written(earlier()), written(today)]).toEqual([
        ['.github/workflows/compile.yml', path, '.github/workflows/window.yml'],
        [],
      ]);
    });

    it('is not overwritten by `update` if its owner has changed it', () => {
      expect(
        planUpdate(release, release, new Map([[path, `${earlier()}# ours\n`]]), {
          mayWriteWorkflows: true,
        }).filesToWrite.size,
      ).toBe(0);
    });
  },
);

it('each workflow that has changed since the last release says "Last changed in" this version', () => {
  const unmarked = Object.entries(BUNDLED_WORKFLOWS).filter(
    ([path, text]) => !isAsReleased(path, text) && versionOfWorkflow(text) !== VERSION,
  );
  expect(unmarked.map(([path]) => path)).toEqual([]);
});
