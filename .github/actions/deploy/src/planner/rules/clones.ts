import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { shellLine } from '#compiler/diagnostics/shell-words.ts';
import { anyOf, byHand, DEPLOY, RUN_AGAIN, way, worded } from '#compiler/health/way-out.ts';
import { type ClonedMachine, clonedMachines, hasAnyFeMetadata, replacesOriginal } from '../world/cloned-machines.ts';
import { type ClusterView, requestIncludesHost } from '../world/cluster-view.ts';
import { movedNodes } from '../world/moved-machines.ts';
import { hasEmptyFolders } from '../world/node-state.ts';
import { dataPathsOf, frontendFoldersOf, serviceStateFolder } from '../world/placement.ts';
import { machineProblem, planProblem, type Refusal } from '../world/refusal.ts';
import { isInDeployDir } from '../world/written-folders.ts';

/** Keeps runs from a copy of a member. With the original's id, a copied BE would cost the original its tablets. */
export function clonedMachineProblems(v: ClusterView): Refusal[] {
  if (v.request.intent === 'stop' || v.request.intent === 'rebalance') return [];
  const chosen = clonedMachines(v).filter(({ host }) => requestIncludesHost(v.request, host.address));
  return [...chosen.map(clone => cloneProblem(v, clone)), ...sharedFormerAddressProblems(v)];
}

export function cloneProblem(v: ClusterView, clone: ClonedMachine): Refusal {
  const [host, original] = [clone.host.address, clone.original.address];
  const commands = joinWithAnd(commandsToEmpty(clone).map(line => `\`${line}\``));
  const empty = byHand('move-data-aside', `run these as root on the copy: ${commands}`, { host });
  const addEmpty = way`To add it as an empty machine, ${empty}. Then ${v.request.intent === 'converge' ? DEPLOY : RUN_AGAIN}.`;
  if (replacesOriginal(v, clone)) {
    const switchOff = byHand('other', `switch ${original} off for good`, { host: original });
    return machineProblem(
      'E_CLONE',
      host,
      `${host} is a copy of ${original}, which still answers and may have newer data.`,
      anyOf(
        addEmpty,
        way`If you have moved the disk on purpose, and copied it after the nodes had stopped, ${switchOff}, and ${RUN_AGAIN}.`,
      ),
    );
  }
  if (v.machines.has(original))
    return machineProblem(
      'E_CLONE',
      host,
      `${host} is a copy of ${original}, and must not join with its data.`,
      addEmpty,
    );
  const removeOriginal = worded({ edit: 'remove-host', host: original }, `remove ${original} from cluster.yaml`);
  return machineProblem(
    'E_CLONE',
    host,
    `${host} may be a copy of ${original}, which is still declared and cannot be asked.`,
    anyOf(
      way`If it is the same machine with a new address, ${removeOriginal}, and ${RUN_AGAIN}.`,
      way`If the two have swapped addresses, ${byHand('reconnect', `bring ${original} back`, { host: original })}, and ${RUN_AGAIN}.`,
      'Otherwise it is a copy.',
      addEmpty,
    ),
  );
}

/** Refuses machines that all seem to have moved from one address. Only a person knows which of them has. */
function sharedFormerAddressProblems(v: ClusterView): Refusal[] {
  const moved = movedNodes(v);
  const shared = moved.find(one => moved.some(other => other !== one && other.row === one.row));
  if (shared === undefined) return [];
  const hosts = moved.filter(({ row }) => row === shared.row).map(({ node }) => node.host.address);
  const keepOne = worded({ edit: 'remove-host' }, 'keep only the one with the newest data in cluster.yaml');
  const message = `${joinWithAnd(hosts)} each have the files of ${shared.row.host}, so all but one are copies.`;
  return [planProblem('E_CLONE', null, message, way`${keepOne}, and ${DEPLOY}. Add the others afterwards.`)];
}

/** A clone often has the host name of its original. So no command deletes data, in case it runs on the wrong machine. */
function commandsToEmpty(clone: ClonedMachine): string[] {
  const { host, machine, original, ownNodes } = clone;
  const suffix = `.from-${original.address}`;
  const isCopied = (name: string): boolean => ownNodes.every(({ service }) => service.name !== name);
  const renamesDeployDir = canRenameDeployDir(clone);
  const remaining = (paths: string[]) => paths.filter(path => !(renamesDeployDir && isInDeployDir(host, path)));
  const frontends = isCopied('starrocks-fe') ? [frontendFoldersOf(host)] : [];
  const backends = host.be.filter(({ name }) => isCopied(name));
  const containers = [...machine.containers, ...machine.hand_made_containers].map(one => one.service).filter(isCopied);
  const metadata = hasAnyFeMetadata(clone) ? remaining(frontends.map(({ meta }) => meta)) : [];
  const storage = remaining(
    backends.flatMap(service => (hasEmptyFolders({ machine, service }) ? [] : dataPathsOf({ service }))),
  );
  const records = remaining([
    ...['starrocks-fe' as const, ...backends.map(({ name }) => name)]
      .filter(isCopied)
      .flatMap(name => [serviceStateFolder(host, name), `${host.deploy_dir}/${name}.env`]),
    ...frontends.map(({ stateCopy }) => stateCopy),
    ...backends.flatMap(({ folders }) => folders.flatMap(one => (one.use === 'state-copy' ? one.host : []))),
  ]);
  const rename = (path: string): string => shellLine(['mv', '-T', path, `${path}${suffix}`]);
  // The env files go last: for as long as they exist, a run recognises a copy that is only partly emptied.
  return [
    ...(containers.length === 0 ? [] : [shellLine(['docker', 'rm', '-f', ...containers])]),
    ...metadata.map(rename),
    // A storage folder may be a mount point, which cannot be renamed.
    ...storage.map(path => {
      const aside = shellLine([`${path}/${suffix}`]);
      return `mkdir -p ${aside} && mv -t ${aside} ${shellLine([path])}/*`;
    }),
    ...(records.length === 0 ? [] : [shellLine(['rm', '-rf', ...records])]),
    ...(renamesDeployDir ? [rename(host.deploy_dir)] : []),
  ];
}

/** False if the folder holds a member or a mounted disk, or if the SSH user might be unable to create it again. */
const canRenameDeployDir = ({ host, machine, ownNodes }: ClonedMachine): boolean =>
  ownNodes.length === 0 &&
  machine.is_without_root !== true &&
  machine.disks.every(({ mount_point = '' }) => !isInDeployDir(host, `${mount_point}/`));
