import type { ManualTask, RemedyPlace } from '#compiler/base/way-out.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { EMPTY_FE_DATA, updateFeData } from '#deploy/planner/world/build-world.ts';
import type { BeData, FeData } from '#deploy/planner/world/disks/node-data.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import { blacklistedIds, withBlacklistEntry } from '#deploy/planner/world/nodes/blacklists.ts';
import { findNodeContainer, nodeKey, reachedMachines } from '#deploy/planner/world/world.ts';
import { emptyMachine, machineOf } from '../../../unit/planner/plan/worlds.ts';
import { damaged } from '../../damaged.ts';
import type { Damage } from '../../recipe.ts';
import { changeContainer, FRONTEND, majorityOf } from '../../words/nodes.ts';
import type { LastingFault } from '../bad-days.ts';
import { dataOfService, keyOfRow, OTHER_CLUSTER_ID, type SimulatedCluster } from './cluster.ts';
import { observe } from './observe.ts';

interface Victim {
  readonly host: string;
  readonly service: ServiceName;
}

type Fault = (cluster: SimulatedCluster, victim: Victim, at: number) => void;

const changeData =
  ({ service }: Victim, fe: (data: FeData) => FeData, be: (data: BeData) => BeData) =>
  (machine: ObservedMachine): ObservedMachine => {
    const data = machine.be[service];
    if (service === FRONTEND) return updateFeData(machine, fe);
    return data === undefined
      ? machine
      : { ...machine, be: { ...machine.be, [service]: be(data) } };
  };

const emptyFolder = (victim: Victim) =>
  changeData(
    victim,
    ({ state }) => ({ ...EMPTY_FE_DATA, state }),
    ({ possibly_older_folders: _, ...data }) => ({
      ...data,
      storage: 'empty',
      cluster_id: null,
      lost_folders: [{ path: '/storage', unmounted: false }],
    }),
  );

const older = <T>(data: T) => ({
  ...data,
  possibly_older_folders: [{ path: '/data', evidence: 'stamp', epoch_seconds: 2 }] as const,
});

const stops: Fault = (cluster, { host, service }) =>
  cluster.change(host, changeContainer(service, { state: 'exited', health: 'unhealthy' }));

/** The node is down, and its folder shows something else. Its data is `gone`, or `unmounted`. */
const swapsData =
  (
    fate: 'gone' | 'unmounted',
    shown: (victim: Victim) => (machine: ObservedMachine) => ObservedMachine,
  ): Fault =>
  (cluster, victim, at) => {
    const { host, service } = victim;
    const before = machineOf(cluster.world, host);
    if (!hasOwnData(cluster, victim)) return;
    const mount = changeData(
      victim,
      ({ state }) => ({ ...before.fe, state }),
      now => before.be[service] ?? now,
    );
    if (fate === 'gone') cluster.discardData(host, service);
    else cluster.unmounted.set(nodeKey(host, service), mount);
    cluster.change(host, shown(victim));
    stops(cluster, victim, at);
  };

function hasOwnData(
  { world, damaged: broken }: SimulatedCluster,
  { host, service }: Victim,
): boolean {
  const data = dataOfService(machineOf(world, host), service);
  const isOwn = data?.cluster_id != null && data.cluster_id !== OTHER_CLUSTER_ID;
  return isOwn && data.possibly_older_folders === undefined && !broken.has(nodeKey(host, service));
}

function wipe(cluster: SimulatedCluster, host: string): void {
  for (const service of [FRONTEND, ...Object.keys(machineOf(cluster.world, host).be)])
    cluster.discardData(host, service);
  cluster.metadataCopies.delete(host);
  cluster.restartedFrontends.delete(host);
}

const dies: Fault = (cluster, { host }) => {
  wipe(cluster, host);
  cluster.away.set(host, 'dead');
  if (cluster.cutOff?.leader === host) cluster.cutOff = undefined;
};

const majorityDies: Fault = (cluster, victim, at) => {
  const frontends = cluster.members?.frontends.map(({ host }) => host) ?? [];
  const survivor = cluster.laggingFrontend ?? frontends[at % frontends.length];
  for (const { host } of cluster.voters)
    if (host !== survivor) dies(cluster, { ...victim, host }, at);
};

/** Strikes only if a follower besides the leader stays in the quorum: without any witness, no run could know of it. */
const cutsLeaderOff: Fault = (cluster, _, at) => {
  const { rows, voters, away } = cluster;
  const living = voters.filter(({ alive }) => alive);
  const candidates = living.filter(({ host }) => host !== rows?.leader && !away.has(host));
  const follower = candidates[at % candidates.length]?.host;
  if (
    rows?.leader == null ||
    follower === undefined ||
    living.length <= Math.max(2, majorityOf(voters.length))
  )
    return;
  cluster.cutOff = { follower, leader: rows.leader };
  for (const { host } of rows.frontends)
    if (host !== follower && !away.has(host)) away.set(host, 'unreachable');
};

/** A snapshot of a disk shows by its stamp. That of the only follower's whole machine does not, and its FE starts. */
const restoresSnapshot: Fault = (cluster, victim, at) => {
  const { journal, tablets, voters } = cluster;
  const [only, ...others] = voters;
  const isWholeMachine =
    only?.host === victim.host && others.length === 0 && victim.service !== FRONTEND;
  if (!isWholeMachine)
    return swapsData('gone', one => changeData(one, older, older))(cluster, victim, at);
  if (!cluster.takesWrites) return;

  const entry = journal.end - 1;
  journal.cutAt(entry);
  journal.append([victim.host]);
  tablets.forgetAfter(entry);
  cluster.isFromSnapshot = true;
};

const ofRandomWorlds =
  (kind: Damage['kind']): Fault =>
  (cluster, _, at) => {
    cluster.world = damaged(
      cluster.repository.desired,
      { world: cluster.world, downMachinesByAddress: {} },
      { kind, at },
    ).world;
  };

const FAULTS: Readonly<Record<LastingFault, Fault>> = {
  'machine-dies': dies,
  'machine-dies-and-gets-maintenance': (cluster, victim, at) => {
    dies(cluster, victim, at);
    cluster.repository.prepare({ edit: 'set', key: 'maintenance', value: true }, victim.host)?.();
  },
  'majority-dies': majorityDies,
  'leader-cut-off': cutsLeaderOff,
  'machine-off': (cluster, { host }) => cluster.away.set(host, 'off'),
  'machine-unreachable': (cluster, { host }) => cluster.away.set(host, 'unreachable'),
  'machine-reinstalled': (cluster, { host }) => {
    wipe(cluster, host);
    cluster.change(host, emptyMachine);
  },
  'node-stopped': stops,
  'all-stopped': ofRandomWorlds('power-cut'),
  'container-removed': ofRandomWorlds('container-removed'),
  'data-lost': swapsData('gone', emptyFolder),
  'disk-unmounted': swapsData('unmounted', emptyFolder),
  'old-snapshot': restoresSnapshot,
  'older-copy-below-mount': swapsData('unmounted', victim => changeData(victim, older, older)),
  'data-of-other-cluster': swapsData('gone', victim =>
    changeData(
      victim,
      fe => ({ ...fe, cluster_id: OTHER_CLUSTER_ID }),
      be => ({ ...be, cluster_id: OTHER_CLUSTER_ID }),
    ),
  ),
  'data-damaged': (cluster, victim) => {
    if (!hasOwnData(cluster, victim)) return;
    cluster.discardData(victim.host, victim.service);
    cluster.damaged.add(nodeKey(victim.host, victim.service));
  },
  'data-lost-under-running-be': (cluster, victim) => {
    // No row shows this fault, and no run looks at a machine in maintenance.
    const isSeen = observe(cluster).world.hosts[victim.host]?.known === true;
    if (victim.service === FRONTEND || !isSeen || !hasOwnData(cluster, victim)) return;
    cluster.discardData(victim.host, victim.service);
    cluster.change(victim.host, emptyFolder(victim));
  },
  'no-room': (cluster, { host }) => {
    const [folder] = Object.values(
      findNodeContainer(cluster.world.hosts, nodeKey(host, FRONTEND))?.mount_sources_by_target ??
        {},
    );
    if (folder !== undefined) cluster.fullFolders.set(host, folder);
  },
  'frontend-refuses-sql': (cluster, { host }) => cluster.frontendsRefusingSql.add(host),
  'wrong-clock': ofRandomWorlds('wrong-clock'),
  'leader-moves': ofRandomWorlds('leader-moves'),
  'frontend-dropped': ofRandomWorlds('frontend-dropped'),
  decommissioned: ofRandomWorlds('decommissioned'),
  blacklisted: ofRandomWorlds('blacklisted'),
};

/** Lets the fault strike a node that `at` chooses. Returns its key; null if there is none. */
export function strike(cluster: SimulatedCluster, kind: LastingFault, at: number): string | null {
  const nodes = [...reachedMachines(cluster.world.hosts)].flatMap(([host, { containers }]) =>
    cluster.away.has(host)
      ? []
      : containers.map(({ service }) => ({ host, service: service as ServiceName })),
  );
  const victim = nodes[at % nodes.length];
  if (victim === undefined) return null;
  FAULTS[kind](cluster, victim, at);
  cluster.settle();
  return nodeKey(victim.host, victim.service);
}

/** Returns a function that does the work at this place, or anywhere without one; null if it cannot be done, or is not needed. */
export function prepareManualWork(
  cluster: SimulatedCluster,
  task: ManualTask,
  place: RemedyPlace,
): (() => void) | null {
  const hosts =
    place.host === undefined || task === 'set-clock'
      ? Object.keys(cluster.world.hosts)
      : [place.host];
  const work = hosts.flatMap(host =>
    cluster.away.get(host) === 'dead' ? [] : workAt(cluster, task, host, place),
  );
  if (work.length === 0) return null;
  return () => {
    for (const one of work) one();
  };
}

function workAt(
  cluster: SimulatedCluster,
  task: ManualTask,
  host: string,
  place: RemedyPlace,
): (() => void)[] {
  const named = place.service;
  const machine = machineOf(cluster.world, host);
  const victim = { host, service: named ?? FRONTEND };
  const container = machine.containers.find(one => one.service === victim.service);
  const when = (isPossible: boolean, work: () => void) => (isPossible ? [work] : []);
  const remove = () =>
    cluster.change(host, now => ({
      ...now,
      containers: now.containers.filter(one => one.service !== victim.service),
    }));
  const { rows } = cluster;
  switch (task) {
    case 'reconnect': {
      // A machine that no run looks at may be back already.
      const isUnseen = cluster.repository.desired.hosts.every(
        one =>
          one.address !== host ||
          one.maintenance ||
          (one.fe === null && machine.fe.metadata === 'whole'),
      );
      return when(cluster.away.has(host) || (isUnseen && place.host === host), () => {
        cluster.away.delete(host);
        if (cluster.cutOff?.leader === host) cluster.cutOff = undefined;
      });
    }
    case 'mount':
      return [...cluster.unmounted].flatMap(([key, mount]) =>
        when(
          named === undefined ? key.startsWith(`${host}/`) : key === nodeKey(host, named),
          () => {
            cluster.change(host, mount);
            cluster.unmounted.delete(key);
          },
        ),
      );
    case 'free-space':
      return when(cluster.fullFolders.has(host), () => cluster.fullFolders.delete(host));
    case 'set-clock':
      return when(machine.clock_skew_ms !== 0, () =>
        cluster.change(host, now => ({ ...now, clock_skew_ms: 0 })),
      );
    case 'accept-older-copy':
      return when(
        dataOfService(machine, victim.service)?.possibly_older_folders !== undefined,
        () => {
          cluster.discardData(host, victim.service);
          cluster.change(
            host,
            changeData(
              victim,
              ({ possibly_older_folders: _, ...fe }) => fe,
              ({ possibly_older_folders: _, ...be }) => be,
            ),
          );
        },
      );
    case 'move-data-aside':
      return when(dataOfService(machine, victim.service)?.cluster_id != null, () => {
        stops(cluster, victim, 0);
        cluster.discardData(host, victim.service);
        cluster.change(
          host,
          changeData(
            victim,
            ({ state }) => ({ ...EMPTY_FE_DATA, state: { ...state, joined_cluster_id: null } }),
            () => ({ storage: 'empty', cluster_id: null, joined_cluster_id: null }),
          ),
        );
      });
    case 'restore-metadata-copy':
      return when(cluster.metadataCopies.has(host) && container !== undefined, remove);
    case 'remove-container':
      return when(container !== undefined, remove);
    case 'stop-container':
      return when(container !== undefined && container.state !== 'exited', () =>
        stops(cluster, victim, 0),
      );
    case 'unblacklist':
      return (rows?.backends ?? []).flatMap(row =>
        when(
          keyOfRow(row) === nodeKey(host, victim.service) &&
            blacklistedIds(cluster.world).has(row.id),
          () => {
            cluster.world = withBlacklistEntry(
              cluster.world,
              Object.keys(cluster.world.blacklists_by_fe ?? {}),
              row.id,
              null,
            );
          },
        ),
      );
    case 'other':
      return when(named === FRONTEND && cluster.frontendsRefusingSql.has(host), () =>
        cluster.frontendsRefusingSql.delete(host),
      );
    case 'restore-snapshot':
    case 'drop-tables':
      return [];
  }
}
