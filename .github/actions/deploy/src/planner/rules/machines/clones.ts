import { joinWithAnd } from '#compiler/base/message-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import {
  type Advice,
  anyOf,
  byHand,
  DEPLOY,
  RUN_AGAIN,
  way,
  worded,
} from '#compiler/base/way-out.ts';
import { type ClusterView, requestIncludesHost } from '../../world/cluster-view.ts';
import { isInDeployDir } from '../../world/disks/written-folders.ts';
import {
  type ClonedMachine,
  clonedMachines,
  hasAnyFeMetadata,
  replacesOriginal,
} from '../../world/machines/cloned-machines.ts';
import { movedNodes } from '../../world/machines/moved-machines.ts';
import { hasEmptyFolders } from '../../world/nodes/node-state.ts';
import { dataPathsOf, frontendFoldersOf, serviceStateFolder } from '../../world/nodes/placement.ts';
import { machineProblem, planProblem, type Refusal } from '../../world/refusal.ts';

/** Keeps runs from a copy of a member. With the original's id, a copied BE would cost the original its tablets. */
export function clonedMachineProblems(view: ClusterView): Refusal[] {
  const { request } = view;
  if (request.intent === 'stop' || request.intent === 'rebalance') return [];

  const chosenClones = clonedMachines(view).filter(({ host }) =>
    requestIncludesHost(request, host.address),
  );
  return [
    ...chosenClones.map(clone => cloneProblem(view, clone)),
    ...sharedFormerAddressProblems(view),
  ];
}

export function cloneProblem(view: ClusterView, clone: ClonedMachine): Refusal {
  const copy = clone.host.address;
  const original = clone.original.address;
  const addAsEmptyMachine = adviceToEmptyClone(view, clone);

  if (replacesOriginal(view, clone)) {
    const switchOff = byHand('other', `switch ${original} off for good`, { host: original });
    return machineProblem(
      'E_CLONE',
      copy,
      `${copy} is a copy of ${original}, which still answers and may have newer data.`,
      anyOf(
        addAsEmptyMachine,
        way`If you have moved the disk on purpose, and copied it after the nodes had stopped, ${switchOff}, and ${RUN_AGAIN}.`,
      ),
    );
  }

  const isOriginalReached = view.machines.has(original);
  if (isOriginalReached) {
    const message = `${copy} is a copy of ${original}, and must not join with its data.`;
    return machineProblem('E_CLONE', copy, message, addAsEmptyMachine);
  }

  const removeOriginal = worded(
    { edit: 'remove-host', host: original },
    `remove ${original} from cluster.yaml`,
  );
  const bringOriginalBack = byHand('reconnect', `bring ${original} back`, { host: original });
  return machineProblem(
    'E_CLONE',
    copy,
    `${copy} may be a copy of ${original}, which is still declared and cannot be asked.`,
    anyOf(
      way`If it is the same machine with a new address, ${removeOriginal}, and ${RUN_AGAIN}.`,
      way`If the two have swapped addresses, ${bringOriginalBack}, and ${RUN_AGAIN}.`,
      'Otherwise it is a copy.',
      addAsEmptyMachine,
    ),
  );
}

function adviceToEmptyClone({ request }: ClusterView, clone: ClonedMachine): Advice {
  const commands = joinWithAnd(commandsToEmptyClone(clone).map(line => `\`${line}\``));
  const runCommands = byHand('move-data-aside', `run these as root on the copy: ${commands}`, {
    host: clone.host.address,
  });
  const nextRun = request.intent === 'converge' ? DEPLOY : RUN_AGAIN;
  return way`To add it as an empty machine, ${runCommands}. Then ${nextRun}.`;
}

/** Refuses machines that all seem to have moved from one address. Only a person knows which of them has. */
function sharedFormerAddressProblems(view: ClusterView): Refusal[] {
  const moves = movedNodes(view);
  const contested = moves.find(move =>
    moves.some(other => other !== move && other.row === move.row),
  );
  if (contested === undefined) return [];

  const addresses = moves
    .filter(({ row }) => row === contested.row)
    .map(({ node }) => node.host.address);
  const message = `${joinWithAnd(addresses)} each have the files of ${contested.row.host}, so all but one are copies.`;
  const keepNewest = worded(
    { edit: 'remove-host' },
    'keep only the one with the newest data in cluster.yaml',
  );
  return [
    planProblem(
      'E_CLONE',
      null,
      message,
      way`${keepNewest}, and ${DEPLOY}. Add the others afterwards.`,
    ),
  ];
}

/** The things that a clone has from its original. */
interface CopiedItems {
  readonly containers: readonly string[];
  readonly metadataFolders: readonly string[];
  readonly storageFolders: readonly string[];
  /** State folders, their copies, and env files. */
  readonly records: readonly string[];
}

function copiedItemsOf(clone: ClonedMachine): CopiedItems {
  const { host, machine, ownNodes } = clone;
  const isCopied = (name: string): boolean =>
    ownNodes.every(({ service }) => service.name !== name);
  const frontendFolders = isCopied('starrocks-fe') ? [frontendFoldersOf(host)] : [];
  const backends = host.be.filter(({ name }) => isCopied(name));
  const serviceNames = ['starrocks-fe' as const, ...backends.map(({ name }) => name)].filter(
    isCopied,
  );

  const containers = [...machine.containers, ...machine.hand_made_containers];
  const backendsWithData = backends.filter(service => !hasEmptyFolders({ machine, service }));
  const backendStateCopies = backends
    .flatMap(({ folders }) => folders)
    .filter(({ use }) => use === 'state-copy');

  return {
    containers: containers.map(({ service }) => service).filter(isCopied),
    metadataFolders: hasAnyFeMetadata(clone) ? frontendFolders.map(({ meta }) => meta) : [],
    storageFolders: backendsWithData.flatMap(service => dataPathsOf({ service })),
    records: [
      ...serviceNames.flatMap(name => [
        serviceStateFolder(host, name),
        `${host.deploy_dir}/${name}.env`,
      ]),
      ...frontendFolders.map(({ stateCopy }) => stateCopy),
      ...backendStateCopies.map(folder => folder.host),
    ],
  };
}

/** A clone often has the host name of its original. So no command deletes data, in case it runs on the wrong machine. */
function commandsToEmptyClone(clone: ClonedMachine): string[] {
  const { host, original } = clone;
  const copied = copiedItemsOf(clone);

  // If deploy_dir is renamed, the paths inside of it need no command of their own.
  const renamesDeployDir = canRenameDeployDir(clone);
  const needsOwnCommand = (path: string): boolean =>
    !(renamesDeployDir && isInDeployDir(host, path));
  const records = copied.records.filter(needsOwnCommand);

  const suffix = `.from-${original.address}`;
  const renameFolder = (path: string): string => shellLine(['mv', '-T', path, `${path}${suffix}`]);
  const moveContentAside = (path: string): string => {
    const asideFolder = shellLine([`${path}/${suffix}`]);
    return `mkdir -p ${asideFolder} && mv -t ${asideFolder} ${shellLine([path])}/*`;
  };

  const commands: string[] = [];
  if (copied.containers.length > 0)
    commands.push(shellLine(['docker', 'rm', '-f', ...copied.containers]));
  commands.push(...copied.metadataFolders.filter(needsOwnCommand).map(renameFolder));
  // A storage folder may be a mount point, which cannot be renamed.
  commands.push(...copied.storageFolders.filter(needsOwnCommand).map(moveContentAside));
  // The env files go last: for as long as they exist, a run recognises a copy that is only partly emptied.
  if (records.length > 0) commands.push(shellLine(['rm', '-rf', ...records]));
  if (renamesDeployDir) commands.push(renameFolder(host.deploy_dir));
  return commands;
}

/** False if the folder holds a member or a mounted disk, or if the SSH user might be unable to create it again. */
const canRenameDeployDir = ({ host, machine, ownNodes }: ClonedMachine): boolean =>
  ownNodes.length === 0 &&
  machine.is_without_root !== true &&
  machine.disks.every(({ mount_point = '' }) => !isInDeployDir(host, `${mount_point}/`));
