import type { BeService, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { type DataMove, dataCopyAt, pendingDataMoves } from '../world/data-moves.ts';
import { nodeServicesOf, undeclaredStorageFolders } from '../world/place.ts';
import { type RunRequest, selectsService } from '../world/situation.ts';
import type { ObservedMachine } from '../world/world.ts';
import { planProblem } from './rule.ts';

/** Returns one problem for each data folder of the machine that cluster.yaml changes, and that no deploy can move. */
export const unmovableDataProblems = (host: CompiledHost, machine: ObservedMachine, request: RunRequest): Problem[] =>
  nodeServicesOf(host)
    .filter(({ name }) => selectsService(request, name))
    .flatMap(service => [
      ...pendingDataMoves(service, machine).flatMap(move => {
        const why = whyDataCannotMove(host, machine, service, move);
        return why === null ? [] : [problemOf(host, service, move.from, `${why.reason}, so it cannot move`, why.hint)];
      }),
      ...tabletsLeft(service, machine).map(folder =>
        problemOf(host, service, folder, 'cluster.yaml says nothing about that folder', TABLETS_LEFT_HINT),
      ),
    ]);

const TABLETS_LEFT_HINT =
  'Put the folder back: it holds tablets, or this could not be checked. Only a folder without tablets can be removed. To remove its disk anyway, take the BE out (`be: none`), deploy until it is drained and gone, and add it again without that folder.';

function tabletsLeft(service: FeService | BeService, machine: ObservedMachine): string[] {
  const container = machine.containers.find(one => one.service === service.name);
  if (service.kind === 'fe' || container === undefined) return [];
  return undeclaredStorageFolders(service, container).filter(folder => !machine.vacant.includes(folder));
}

const problemOf = (
  { address }: CompiledHost,
  { name }: FeService | BeService,
  folder: string,
  reason: string,
  hint: string,
): Problem =>
  planProblem('E_DATA_MOVED', address, `${name} on ${address} keeps data in ${folder}, but ${reason}.`, hint);

/** Returns why the data cannot move there by itself, and what to write instead; null if it can. */
function whyDataCannotMove(
  host: CompiledHost,
  machine: ObservedMachine,
  service: FeService | BeService,
  { from, to }: DataMove,
): { readonly reason: string; readonly hint: string } | null {
  const { address } = host;
  const back = `put the old folder back: ${from}.`;
  const copy = dataCopyAt(machine, to);
  if (machine.taken?.includes(to) || (copy !== undefined && copy.from !== from)) {
    const key = service.kind === 'fe' ? 'image/VERSION' : 'cluster_id';
    const own = `If you have copied the data there while the node was stopped, name the folder that has the file ${key}, and give ${from} another name.`;
    return { reason: `${to} is not empty`, hint: `Name an empty folder in cluster.yaml, or ${back} ${own}` };
  }
  if (machine.containers.some(({ mounts }) => Object.values(mounts).includes(to))) {
    const hint = `Data folders are known by their places in the list. Keep their order, or name an empty folder.`;
    return { reason: `${to} is in use`, hint };
  }
  if (nodeServicesOf(host).some(({ folders }) => folders.some(folder => folder.host === from))) {
    const hint = `Data folders are known by their places in the list. To add a folder, write it behind the others: ${from} comes first.`;
    return { reason: `${from} would be used as well`, hint };
  }
  if (`${to}/`.startsWith(`${from}/`)) {
    return { reason: `${to} is inside of it`, hint: `Name a folder outside in cluster.yaml, or ${back}` };
  }
  if (machine.containers.some(one => one.service === service.name && one.digest === service.digest)) {
    return {
      reason: `somebody has changed that by hand, because cluster.yaml says ${to}`,
      hint: `In cluster.yaml, ${back}`,
    };
  }
  if (onRootDisk(host, machine, to)) {
    return {
      reason: `${to} is on the root disk`,
      hint: `If a disk belongs there, mount it. If the data is to be on the root disk, write \`root_disk: true\` at ${address}. Otherwise, ${back}`,
    };
  }
  if (leavesState(service, machine)) {
    const key = service.kind === 'fe' ? 'folders: { fe_meta: /disk/meta }' : 'be: { storage: [{ path: /disk/be }] }';
    return {
      reason: 'deploy_dir has changed',
      hint: `Put the old deploy_dir back. To move only the data, name its new folder at ${address}: \`${key}\`.`,
    };
  }
  const state = service.kind === 'fe' ? machine.fe.meta : machine.be[service.name]?.storage;
  if (state === 'whole') return null;
  return { reason: 'a part of it is missing', hint: `For now, ${back} The data can move when the node works again.` };
}

/** A disk that is not mounted leaves its place to the root disk, so a person must say that the data belongs there. */
const onRootDisk = (
  { root_disk, deploy_dir }: CompiledHost,
  { disks, unmounted = [] }: ObservedMachine,
  to: string,
): boolean =>
  root_disk !== true &&
  !to.startsWith(`${deploy_dir}/`) &&
  // The conditions about unmounted disks already report these folders.
  !unmounted.includes(to) &&
  disks.some(({ path, mount }) => path === to && mount === '/');

/** Whether the node's `state/` would move with deploy_dir, so that the machine loses its records of the node. */
function leavesState({ folders, name }: FeService | BeService, { containers }: ObservedMachine): boolean {
  const mounts = containers.find(one => one.service === name)?.mounts ?? {};
  return folders.some(({ use, container, host }) => use === 'state' && (mounts[container] ?? host) !== host);
}
