import { existsSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { declaredName, placeOf, standsIn } from '#compiler/command/find-clusters.ts';
import { otherClusters } from '#compiler/command/other-clusters.ts';
import { writeWhole } from '#compiler/command/write-whole.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/terminal.ts';
import { DeployError } from '../error.ts';
import { clusterYaml } from '../install/own-files.ts';
import { SCHEMA } from '../install/program-files.ts';
import { KNOWN_HOSTS } from '../repository/known-hosts-file.ts';
import { checkDistinct, checkFolderName, repositoryClusters } from '../repository/repository-clusters.ts';
import { addHostKeys } from './add-host-keys.ts';
import { mayWrite } from './ask.ts';
import { type NewClusterOptions, newCluster } from './new-cluster.ts';
import { colourOfTerminal } from './terminal-options.ts';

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
export async function addCluster(folder: string, name: string, options: InitOptions): Promise<number> {
  checkFolderName(name);
  const top = standsIn(folder)?.top ?? resolve(folder);
  const place = placeOf(top, name);
  refuseWhatIsThere(top, place.file);
  const { cluster, hostKeys } = await newCluster({ ...options, name: options.name ?? name }, name);
  const text = schemaFrom(top, clusterYaml(cluster));
  checkDistinct([...repositoryClusters(top), { ...place, declares: declaredName(text) }]);
  checkCompiles(place.file, text);
  process.stdout.write(`${place.file}:\n\n${text.replace(/^(?=.)/gm, '  ')}\n`);
  if (options.dryRun === true) return 0;
  if (!(await mayWrite(options, 'Write this file?'))) return 1;
  writeWhole(place.file, text);
  if (hostKeys.length > 0) await addHostKeys(join(top, KNOWN_HOSTS), hostKeys);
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
  const schema = [SCHEMA, 'compiler/cluster.schema.json'].find(path => existsSync(join(top, path))) ?? SCHEMA;
  return text.replaceAll(`./${SCHEMA}`, `../../${schema}`);
}

/** Compiles together with the other clusters, because they may use the same machines. */
function checkCompiles(file: string, text: string): void {
  const { files, diagnostics } = compile({ file, text, previous: null, others: otherClusters(file) });
  if (files !== null) return;
  process.stderr.write(renderForTerminal(diagnostics, text, colourOfTerminal()));
  throw new DeployError({
    code: 'E_CLUSTER_FILE',
    message: 'The new cluster has errors. Nothing was written.',
    hint: 'Run this command again with other values.',
  });
}
