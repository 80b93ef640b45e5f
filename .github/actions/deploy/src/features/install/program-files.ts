/** The files that each release brings into a repository: the program, its manual, and what GitHub and editors need. */

import schema from '#compiler/cluster.schema.json' with { type: 'json' };
import backupWorkflow from '../../../../../workflows/backup.yml';
import compileWorkflow from '../../../../../workflows/compile.yml';
import deployWorkflow from '../../../../../workflows/deploy.yml';
import deployClusterWorkflow from '../../../../../workflows/deploy-cluster.yml';
import driftWorkflow from '../../../../../workflows/drift.yml';
import pullRequestWorkflow from '../../../../../workflows/pull-request.yml';
import repairWorkflow from '../../../../../workflows/repair.yml';
import updateWorkflow from '../../../../../workflows/update.yml';
import windowWorkflow from '../../../../../workflows/window.yml';
import actionYml from '../../../action.yml';
import changelog from '../../../CHANGELOG.md';
import { VERSION } from '../../base/version.ts';
import { MANUAL_PAGES } from './manual.ts';
import type { ProgramRelease } from './release.ts';

export const ACTION_FOLDER = '.github/actions/deploy';
/** As a step names it after `uses`. */
export const ACTION_IN_WORKFLOWS = `./${ACTION_FOLDER}`;
export const PROGRAM_PATH = `${ACTION_FOLDER}/dist/index.cjs`;
/** The path of the file that records where this program was installed from. `update` looks there for new releases. */
export const UPDATE_SOURCE_FILE_PATH = `${ACTION_FOLDER}/release.json`;
export const updateSourceFileText = (source: string): string =>
  `${JSON.stringify({ source }, null, 2)}\n`;
export const SCHEMA_PATH = `${ACTION_FOLDER}/cluster.schema.json`;

export const BUNDLED_WORKFLOWS: ProgramRelease['workflows'] = {
  '.github/workflows/backup.yml': backupWorkflow,
  '.github/workflows/compile.yml': compileWorkflow,
  '.github/workflows/deploy.yml': deployWorkflow,
  '.github/workflows/deploy-cluster.yml': deployClusterWorkflow,
  '.github/workflows/drift.yml': driftWorkflow,
  '.github/workflows/pull-request.yml': pullRequestWorkflow,
  '.github/workflows/repair.yml': repairWorkflow,
  '.github/workflows/update.yml': updateWorkflow,
  '.github/workflows/window.yml': windowWorkflow,
};

/**
 * Returns the files that this release installs in a repository, apart from the bundled program itself.
 * @param licences the licences of everything in the bundle
 */
export const bundledReleaseFiles = (licences: string): ProgramRelease => ({
  version: VERSION,
  changelog,
  action: {
    [`${ACTION_FOLDER}/action.yml`]: actionYml,
    [`${ACTION_FOLDER}/dist/licenses.txt`]: licences,
    [SCHEMA_PATH]: `${JSON.stringify(schema, null, 2)}\n`,
    ...MANUAL_PAGES,
  },
  workflows: BUNDLED_WORKFLOWS,
});
