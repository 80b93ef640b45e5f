import { jsonField, parseJson } from '#compiler/contract/read-cluster-json.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { changedPrivilegedFiles, readFromTop } from '../../remote/repository/privileged-files.ts';
import type { PrivilegedChanges } from '../../report/privileged-changes.ts';
import { PROGRAM_PATH, UPDATE_SOURCE_FILE_PATH } from './program-files.ts';
import { findProgramOrigin } from './published-program.ts';

/**
 * Finds the privileged files that have changed since `base`, and where a changed program comes from.
 * @param head a commit; null for the files on the disk
 * @throws DeployError E_GIT
 */
export async function findPrivilegedChanges(
  base: string,
  head: string | null,
  env: ProcessEnvironment,
): Promise<PrivilegedChanges> {
  const paths = await changedPrivilegedFiles(base, head);
  const program = paths.includes(PROGRAM_PATH) ? await readFromTop(PROGRAM_PATH, head) : null;
  if (program === null) return { paths, program: null };

  const source = jsonField(
    parseJson(String(await readFromTop(UPDATE_SOURCE_FILE_PATH, base))),
    'source',
  );
  const origin = await findProgramOrigin(program, typeof source === 'string' ? source : '', env);
  return {
    paths: paths.filter(path => path !== PROGRAM_PATH),
    program: { path: PROGRAM_PATH, origin },
  };
}
