import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { clusterLocation, declaredClusterName, enclosingClusterFolder } from '#compiler/command/find-clusters.ts';
import { otherClusters } from '#compiler/command/other-clusters.ts';
import { writeFileAtomically } from '#compiler/command/write-whole.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/terminal.ts';
import { DeployError } from '../error.ts';
import { newClusterYaml } from '../install/own-files.ts';
import { SCHEMA_PATH } from '../install/program-files.ts';
import { KNOWN_HOSTS_FILE } from '../repository/known-hosts-file.ts';
import {
  checkClusterFolderName,
  checkClusterNamesDistinct,
  repositoryClusters,
} from '../repository/repository-clusters.ts';
import { addHostKeys } from './add-host-keys.ts';
import { confirmWriting } from './ask.ts';
import { askForNewCluster, type NewClusterOptions } from './new-cluster.ts';
import { terminalColour } from './terminal-options.ts';

export interface InitOptions extends NewClusterOptions {
  /** Name of a cluster to add to an existing repository. */
  readonly cluster?: string;
  readonly dryRun?: boolean;
  readonly yes?: boolean;
}

/**
 * Adds a cluster to a repository that has the program already: writes its cluster file, and nothing else.
 * @param folder the repository, or a folder in its `clusters/`
 * @param name of the new folder in `clusters/`; the cluster has the same name if the options name none
 * @throws DeployError E_CLUSTER_FOLDER, E_CLUSTER_TWICE, E_IN_THE_WAY, E_NO_REPOSITORY, E_CLUSTER_FILE
 */
export async function addClusterToRepository(folder: string, name: string, options: InitOptions): Promise<number> {
  checkClusterFolderName(name);
  const top = enclosingClusterFolder(folder)?.top ?? resolve(folder);
  const place = clusterLocation(top, name);
  refuseWhatIsThere(top, place.file);
  const { cluster, hostKeys } = await askForNewCluster({ ...options, name: options.name ?? name }, name);
  const text = schemaFrom(top, newClusterYaml(cluster));
  checkClusterNamesDistinct([...repositoryClusters(top), { ...place, declares: declaredClusterName(text) }]);
  checkCompiles(place.file, text);
  process.stdout.write(`${place.file}:\n\n${text.replace(/^(?=.)/gm, '  ')}\n`);
  if (options.dryRun === true) return 0;
  if (!(await confirmWriting(options, 'Write this file?'))) return 1;
  writeFileAtomically(place.file, text);
  if (hostKeys.length > 0) await addHostKeys(join(top, KNOWN_HOSTS_FILE), hostKeys);
  process.stdout.write(`Next:
  npm run deploy -- --cluster-name ${name}   # prepares the machines, shows the plan, and asks before each
`);
  return 0;
}

function refuseWhatIsThere(top: string, file: string): void {
  if (!existsSync(join(top, '.github/actions/deploy/action.yml')))
    throw new DeployError({
      code: 'E_NO_REPOSITORY',
      message: `${top} is no repository that deploys a cluster. Nothing was written.`,
      hint: 'Make one first: starrocks-ha init',
    });
  if (existsSync(file))
    throw new DeployError({
      code: 'E_IN_THE_WAY',
      message: `${file} is there already. Nothing was written.`,
      hint: 'Choose another name.',
    });
}

/** A repository that was made from the template has the schema beside the compiler. */
function schemaFrom(top: string, text: string): string {
  const schema = [SCHEMA_PATH, 'compiler/cluster.schema.json'].find(path => existsSync(join(top, path))) ?? SCHEMA_PATH;
  return text.replaceAll(`./${SCHEMA_PATH}`, `../../${schema}`);
}

/** Compiles together with the other clusters, because they may use the same machines. */
function checkCompiles(file: string, text: string): void {
  const { files, diagnostics } = compile({ file, text, previous: null, others: otherClusters(file) });
  if (files !== null) return;
  process.stderr.write(renderForTerminal(diagnostics, text, terminalColour()));
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message: 'The new cluster has errors. Nothing was written.',
    hint: 'Run this command again with other values.',
  });
}
