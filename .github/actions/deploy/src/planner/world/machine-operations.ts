import {
  AUXILIARY_SERVICE_DATA_FOLDERS,
  type ClusterJson,
  type CompiledHost,
  type ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { EMPTY_FE_DATA, updateFeData } from './build-world.ts';
import type { DataMove } from './disks/data-moves.ts';
import type { BeData, DataFolderCopy, FeState, RecoveryPhase } from './disks/node-data.ts';
import type { PacketFilter } from './firewall/packet-filter.ts';
import type { SafetyGate } from './gates/gates.ts';
import { loadRecordText, type StoredLoadRecord } from './loads/load-record.ts';
import { nodeRecordNamed, type RecordWrite, withWrittenRecord } from './machines/node-records.ts';
import {
  type Container,
  foreignContainerPrefix,
  type MetricsLogin,
  type ObservedMachine,
  type OverwrittenFile,
} from './machines/observed-machine.ts';
import { memoize } from './memoize.ts';
import { allServicesOf, nodeServicesOf, undeclaredStorageFolders } from './nodes/placement.ts';
import { nodeKey } from './world.ts';

/** A kind of operation on a machine. `Fields` are its properties besides `kind` and `host`. */
interface MachineOperationKind<Fields> {
  /** Names the operation in error messages, such as `starting` in "in the middle of starting starrocks-be". */
  readonly nameInErrors: string | ((operation: Fields) => string);
  /** Returns the machine after the operation. */
  readonly machineAfter: (
    machine: ObservedMachine,
    operation: Fields & OnHost,
    desired: ClusterJson,
  ) => ObservedMachine;
  /** Returns the intermediate states in which a broken connection can leave the machine. */
  readonly statesIfCutOff?: (
    machine: ObservedMachine,
    operation: Fields & OnHost,
    desired: ClusterJson,
  ) => readonly ObservedMachine[];
  /** The operation stops its service (copyMetadata: the FE), even if only for a moment. */
  readonly stopsService?: true;
  /** Returns the safety check that must pass right before the operation, in any step that contains it. */
  readonly gate?: (operation: Fields & OnHost) => SafetyGate;
  /** Absent if the operation may be repeated, because it checks the machine before it acts. */
  readonly repeatable?: false;
}

interface OnHost {
  readonly host: string;
}

interface OnService {
  readonly service: ServiceName;
}

interface OnContainer extends OnService {
  /**
   * Digest of the container that was observed for the plan. The operation fails if the machine has another one by then.
   */
  readonly expected_digest: string;
}

interface OnProcess extends OnContainer {
  /** Start time of the observed process. The host refuses if the process has started again since. */
  readonly started_at: string;
}

interface StopOptions {
  /** Lets an FE finish its running queries before it stops. An FE that fails to do so is stopped anyway. */
  readonly graceful?: true;
}

/** Returns its argument. It only lets the type checker infer the fields of each kind of operation. */
const kind = <Fields = unknown>(definition: MachineOperationKind<Fields>) => definition;

/**
 * Defines every operation that a run can do on a machine, and simulates its effect. None deletes a data or metadata
 * folder. `remote/machine/` builds the arguments of each one, and a script there carries it out.
 * machine-refusals.ts says when a machine refuses one, and ../premises.md what must be true before it.
 */
export const machineOperations = {
  /** Upload the host's compiled folder beside the running files. No file moves into place yet. */
  stage: kind<{ readonly digest: string }>({
    nameInErrors: 'uploading files',
    machineAfter: (machine, { digest }) => ({
      ...machine,
      staged_digests: [...new Set([...machine.staged_digests, digest])],
    }),
  }),
  pull: kind<{ readonly image: string }>({
    nameInErrors: 'pulling the image',
    machineAfter: (machine, { image }) => ({
      ...machine,
      image_ids_by_reference: {
        ...machine.image_ids_by_reference,
        [image]: machine.image_ids_by_reference[image] ?? `pulled ${image}`,
      },
    }),
  }),
  /** Have the StarRocks in an image print its version, in a container of its own, and save the answer on the machine. */
  askRelease: kind<{
    /** A declared reference, or the id of a container's image. */
    readonly image: string;
    readonly node_kind: 'fe' | 'be';
    /** The answer with which a plan goes on. */
    readonly expected_release: string;
  }>({
    nameInErrors: 'asking the image for its release',
    machineAfter: (machine, { image, expected_release }) => ({
      ...machine,
      versions_by_image_id: {
        [machine.image_ids_by_reference[image] ?? image]: expected_release,
        ...machine.versions_by_image_id,
      },
    }),
  }),
  /** Move the service's files and the shared files into place, and run `docker compose up -d --no-deps SERVICE`. */
  activate: kind<
    OnService & {
      /** Digest of the container to replace, or null if there must be none. The host refuses any other container. */
      readonly expected_digest: string | null;
      readonly digest: string;
      /** Set for the first FE of a new cluster. It gets a first image, in which root has a password. */
      readonly bootstraps?: true;
      /** Set if the FE's present definition stays on the machine for `fallBack`: the digest of the running leader. */
      readonly leader_digest?: string;
    } & StopOptions
  >({
    nameInErrors: 'starting',
    stopsService: true,
    machineAfter: (machine, operation, desired) => {
      const { host, service: name, digest } = operation;
      const service = allServicesOf(declaredHostAt(desired, host)).find(
        declared => declared.name === name,
      );
      const installed = withServiceFiles(machine, operation, desired);
      if (service === undefined) return installed;

      const mounts =
        'data' in service
          ? { [AUXILIARY_SERVICE_DATA_FOLDERS[service.kind]]: service.data }
          : Object.fromEntries(service.folders.map(folder => [folder.container, folder.host]));
      const { image } = service;
      return withNewContainer(installed, {
        service: name,
        digest,
        image,
        mount_sources_by_target: mounts,
        ...STARTED,
      });
    },
    statesIfCutOff: (machine, operation, desired) => {
      const { host, service: name, graceful } = operation;
      const service = nodeServicesOf(declaredHostAt(desired, host)).find(
        declared => declared.name === name,
      );
      const oldContainer = machine.containers.find(container => container.service === name);

      // If the service gives up a disk, its container stops first. Then the files move into place. The old container
      // still exists at that moment, or Compose has just removed it to create the new one.
      const leavesDisk =
        service !== undefined &&
        oldContainer !== undefined &&
        undeclaredStorageFolders(service, oldContainer).length > 0;
      const beforeFiles = leavesDisk ? withStoppedContainer(machine, name) : machine;
      const installed = withServiceFiles(beforeFiles, operation, desired);

      const states = leavesDisk ? [beforeFiles, installed] : [installed];
      // With a graceful exit, the FE stops only after the files have moved, so that it serves clients until then.
      if (graceful) states.push(withStoppedContainer(installed, name));
      return [...states, withoutContainer(installed, name)];
    },
  }),
  /**
   * Start the FE with the definition that it had before a run first replaced it under a leader with this digest. Does
   * nothing if the machine has kept none. No plan has this operation, so no simulation needs the kept definition.
   */
  fallBack: kind<OnService & { readonly leader_digest: string }>({
    nameInErrors: 'putting back the earlier definition of',
    stopsService: true,
    machineAfter: (machine, { service }) => withRestartedContainer(machine, service),
  }),
  /** Move files into place whose change needs no restart: these paths, or all if there are none. */
  refresh: kind<{ readonly digest: string; readonly only_paths?: readonly string[] }>({
    nameInErrors: 'replacing files',
    machineAfter: (machine, { host, only_paths }, desired) => {
      const files = declaredHostAt(desired, host).files.filter(
        ({ path }) => only_paths === undefined || only_paths.includes(path),
      );
      return {
        ...machine,
        file_hashes: {
          ...(only_paths !== undefined && machine.file_hashes),
          ...hashesByPath(files),
        },
      };
    },
  }),
  /** Replace the machine's packet filter at once, and for its later boots; null removes it. */
  writeFilter: kind<{ readonly filter: PacketFilter | null }>({
    nameInErrors: 'setting the packet filter',
    machineAfter: ({ packet_filter: before, ...machine }, { filter }) =>
      filter === null
        ? machine
        : {
            ...machine,
            packet_filter: { refused: [], seen: [], ...before, filter, is_intact: true },
          },
  }),
  /** Save the list of FEs in the machine's state/, where a starting node looks for the cluster. */
  writeState: kind<{ readonly peers: readonly string[] }>({
    nameInErrors: 'saving the list of FEs',
    machineAfter: (machine, { peers }) =>
      updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, peers: [...peers] } })),
  }),
  /** Replace or delete one of the small files that node-records.ts lists. */
  writeRecord: kind<RecordWrite>({
    nameInErrors: ({ name }) => nodeRecordNamed(name).nameInErrors,
    machineAfter: (machine, write) => {
      if ('service' in write) {
        const data = machine.be[write.service] ?? NO_DATA;
        return withBe(machine, write.service, withWrittenRecord(data, write));
      }

      const isInMetadata = nodeRecordNamed(write.name).place === 'fe-metadata';
      return updateFeData(machine, fe =>
        isInMetadata
          ? withWrittenRecord(fe, write)
          : { ...fe, state: withWrittenRecord(fe.state, write) },
      );
    },
  }),
  /** Give the machine's Prometheus the password of this run's `createMetricsUser`. */
  writeMetricsLogin: kind<{ readonly login: MetricsLogin }>({
    nameInErrors: 'saving the login of Prometheus',
    machineAfter: (machine, { login }) => ({ ...machine, metrics_login: login }),
  }),
  /** Stop the FE with this digest and copy its metadata to a dated folder. If the copy fails, the FE runs on. */
  copyMetadata: kind<{ readonly release: string; readonly expected_digest: string } & StopOptions>({
    nameInErrors: 'copying the metadata',
    stopsService: true,
    machineAfter: (machine, { release }) =>
      updateFeData(withStoppedContainer(machine, 'starrocks-fe'), fe => ({
        ...fe,
        state: withoutWritingNote(fe.state),
        metadata_copies: [
          ...(fe.metadata_copies ?? []),
          { release, image_journal_id: fe.image_journal_id },
        ],
      })),
  }),
  /** Save the phase of a recovery in the FE's metadata, and forget the other FEs; null ends the recovery. */
  writeRecovery: kind<{ readonly phase: RecoveryPhase | null }>({
    nameInErrors: 'saving the phase of the recovery',
    machineAfter: (machine, { phase }) =>
      updateFeData(machine, ({ recovery: _, possibly_older_folders: __, ...fe }) => ({
        ...fe,
        ...(phase !== null && { recovery: phase }),
        state: { ...fe.state, peers: [] },
      })),
  }),
  /** Replace this machine's copy of the record of loads. */
  writeLoads: kind<{ readonly record: StoredLoadRecord }>({
    nameInErrors: 'recording the loads',
    machineAfter: (machine, { record }) =>
      updateFeData(machine, fe => ({
        ...fe,
        state: { ...fe.state, load_record: loadRecordText(record) },
      })),
  }),
  /** Write the id of a running BE into its storage folders and into state/, as its start script does at each start. */
  claimFolders: kind<OnService & OnFolders>({
    nameInErrors: 'marking the data folders of',
    machineAfter: (machine, { service }) => {
      const { is_unclaimed: _, ...data } = machine.be[service] ?? NO_DATA;
      return withBe(machine, service, data);
    },
  }),
  /** Take all rights on these folders from other accounts. The owner, the group and an ACL keep theirs. */
  closeFolders: kind<OnFolders>({
    nameInErrors: 'closing the data folders',
    machineAfter: ({ open_folders = [], ...machine }, { folders }) => {
      const stillOpen = open_folders.filter(({ path }) => !folders.includes(path));
      return stillOpen.length === 0 ? machine : { ...machine, open_folders: stillOpen };
    },
  }),
  /** Move unusable metadata to a dated folder beside it. The container must be stopped. */
  asideMetadata: kind<{ readonly reason: string }>({
    nameInErrors: 'moving the metadata aside',
    machineAfter: machine =>
      updateFeData(machine, ({ state }) => ({
        ...EMPTY_FE_DATA,
        state: {
          ...withoutWritingNote(state),
          joining: false,
          founding: false,
          metadata_refused: false,
        },
      })),
  }),
  /** Stop the container. One that is stopped or gone already is no error. */
  stop: kind<OnContainer & StopOptions>({
    nameInErrors: 'stopping',
    stopsService: true,
    machineAfter: (machine, { service }) => withStoppedContainer(machine, service),
  }),
  /** Take over a container that a person started, without a restart. The files that it mounts stay as they are. */
  adopt: kind<
    OnService & {
      /** Id of the observed container. The host refuses any other one. */
      readonly container_id: string;
      readonly digest: string;
    }
  >({
    nameInErrors: 'taking over',
    machineAfter: (machine, operation, desired) => {
      const { service, container_id, digest } = operation;
      const installed = withServiceFiles(machine, operation, desired);
      const adopted = machine.hand_made_containers.find(container => container.id === container_id);
      if (adopted === undefined) return installed;

      const { image, state, started_at, mount_sources_by_target } = adopted;
      return {
        ...withNewContainer(installed, {
          service,
          digest,
          image,
          state,
          health: 'none',
          started_at,
          mount_sources_by_target,
          is_adopted: true,
        }),
        hand_made_containers: machine.hand_made_containers.filter(
          container => container !== adopted,
        ),
        // `foreign_starrocks` lists the same container by its name.
        foreign_starrocks: machine.foreign_starrocks.filter(
          description => !description.startsWith(foreignContainerPrefix(adopted.service)),
        ),
      };
    },
    statesIfCutOff: (machine, operation, desired) => [
      withServiceFiles(machine, operation, desired),
    ],
  }),
  /** Give an adopted container a file back that it can start with: its own if it still sees that, or the substitute. */
  restoreFile: kind<OnContainer & { readonly file: OverwrittenFile }>({
    nameInErrors: 'restoring a file of',
    machineAfter: (machine, { service, file }) => ({
      ...machine,
      containers: machine.containers.map(container => {
        if (container.service !== service) return container;

        const { overwritten_files = [], ...rest } = container;
        const otherFiles = overwritten_files.filter(({ path }) => path !== file.path);
        return otherFiles.length === 0 ? rest : { ...rest, overwritten_files: otherFiles };
      }),
    }),
  }),
  /**
   * Record on the machine which settings of the running node are about to change. If the run dies before the `settle`
   * operation confirms them, a later run sets them again from cluster.yaml.
   */
  announce: kind<OnProcess & { readonly setting_names: readonly string[] }>({
    nameInErrors: 'noting the changing settings of',
    machineAfter: (machine, { service, setting_names }) =>
      withContainer(machine, service, { settings_being_changed: setting_names }),
  }),
  /**
   * Finish a live change of settings: install the new conf file, and record the container's new digest. Fails if the
   * node has restarted since it was observed.
   */
  settle: kind<OnProcess & { readonly digest: string; readonly conf_path: string }>({
    nameInErrors: 'saving the new settings of',
    machineAfter: (machine, operation, desired) => {
      const { service, expected_digest, digest, conf_path } = operation;
      // .env contains the digest, so it is replaced too. The machine keeps the old digest there: see containers.sh.
      const installed =
        expected_digest === digest
          ? machine
          : withPaths(machine, operation, desired, [conf_path, '.env']);
      return withContainer(installed, service, { digest, settings_being_changed: [] });
    },
    statesIfCutOff: (machine, operation, desired) =>
      operation.expected_digest === operation.digest
        ? []
        : [withPaths(machine, operation, desired, [operation.conf_path])],
  }),
  /** Record that this container cannot take the definition with this digest live, so that the next run restarts it. */
  decline: kind<OnContainer & { readonly digest: string }>({
    nameInErrors: 'saving that a restart is needed for',
    machineAfter: (machine, { service, digest }) =>
      withContainer(machine, service, { digest_needing_restart: digest }),
  }),
  /**
   * Change the running container's memory limit to `bytes`, and record that the container now matches `digest`. If its
   * processes use more than that, or Docker refuses, record instead that the container needs a restart.
   */
  limitMemory: kind<OnContainer & { readonly digest: string; readonly bytes: number }>({
    nameInErrors: 'changing the memory limit of',
    machineAfter: (machine, { service, digest, bytes }) =>
      withContainer(machine, service, { digest, memory_limit_bytes: bytes }),
  }),
  /** Restart the container without a new definition. */
  restart: kind<OnContainer & StopOptions>({
    nameInErrors: 'restarting',
    stopsService: true,
    machineAfter: (machine, { service }) =>
      withOlderCopies(withNewStartScript(withRestartedContainer(machine, service), service)),
    statesIfCutOff: (machine, { service }) => [withStoppedContainer(machine, service)],
  }),
  /** Create the missing container from the files that are in place, which have this definition. It does not start. */
  recreate: kind<OnService & { readonly image: string; readonly digest: string }>({
    nameInErrors: 'creating the container',
    machineAfter: (machine, { host, service, image, digest }, desired) => {
      const { folders = [] } =
        nodeServicesOf(declaredHostAt(desired, host)).find(({ name }) => name === service) ?? {};
      const mount_sources_by_target = Object.fromEntries(
        folders.map(folder => [folder.container, folder.host]),
      );
      const unstarted = {
        state: 'created',
        health: 'none',
        started_at: '0001-01-01T00:00:00Z',
      } as const;
      return withNewContainer(machine, {
        service,
        digest,
        image,
        mount_sources_by_target,
        ...unstarted,
      });
    },
  }),
  /** Remove the stopped container. Its folders stay. The host refuses while the container runs. */
  removeContainer: kind<OnContainer>({
    nameInErrors: 'removing the container',
    machineAfter: (machine, { service }) => withoutContainer(machine, service),
  }),
  /**
   * Write a file `<folder>.retired` beside each data folder of a removed service, with the time and the run. The
   * machine forgets that it was a member, so that a new node may start there with an empty folder.
   */
  retire: kind<OnService & OnFolders>({
    nameInErrors: 'retiring the data folders of',
    machineAfter: (machine, { service }) => {
      if (service === 'starrocks-fe') {
        return updateFeData(machine, fe => ({
          ...fe,
          state: { ...fe.state, joined_cluster_id: null },
        }));
      }
      const current = machine.be[service];
      if (current === undefined) return machine;

      // Only the membership says which folders had data.
      const { lost_folders: _, ...data } = current;
      return withBe(machine, service, { ...data, joined_cluster_id: null });
    },
  }),
  /**
   * Forget that these empty storage folders had data, so that the BE starts with them. The BE must be stopped. The host
   * refuses if one of them has data again.
   */
  forgetDisks: kind<OnService & OnFolders>({
    nameInErrors: 'giving up the lost disks of',
    gate: ({ host, service }) => ({ kind: 'disks-spared', node: nodeKey(host, service) }),
    machineAfter: (machine, { service }) => {
      const current = machine.be[service];
      if (current === undefined) return machine;

      const { lost_folders: _, ...data } = current;
      // A BE without any data forgets its membership too: its start script would refuse to start it.
      return withBe(machine, service, {
        ...data,
        joined_cluster_id: data.storage === 'empty' ? null : data.joined_cluster_id,
      });
    },
  }),
  /**
   * Move everything in the storage folders of a stopped BE into a dated folder inside each. The machine forgets that
   * the BE was a member, so that it starts empty.
   */
  asideStorage: kind<OnService & OnFolders>({
    nameInErrors: 'moving aside the data of',
    gate: ({ host, service }) => ({ kind: 'replicas-elsewhere', node: nodeKey(host, service) }),
    machineAfter: (machine, { service }) => withEmptyStorage(machine, service, null),
    statesIfCutOff: (machine, { service }) => [
      withEmptyStorage(machine, service, machine.be[service]?.joined_cluster_id ?? null),
    ],
  }),
  /** Copy the data of a BE into new folders while it runs. */
  copyData: kind<
    OnService & {
      readonly folders: readonly DataMove[];
      /** The BE's tablets and bytes, by the leader's row; null if that is unknown. */
      readonly tablet_count: number;
      readonly bytes: number | null;
    }
  >({
    nameInErrors: 'copying the data of',
    machineAfter: (machine, { folders, tablet_count }) =>
      withCopies(machine, folders, 'near', tablet_count),
    statesIfCutOff: (machine, { folders, tablet_count }) => [
      withCopies(machine, folders, 'begun', tablet_count),
    ],
  }),
  /**
   * Stop the node, copy its remaining data to the new folders, and compare the copy with the original. If that fails,
   * the node goes on with the old folders.
   */
  moveData: kind<
    OnService & {
      readonly expected_digest: string | null;
      readonly folders: readonly DataMove[];
    } & StopOptions
  >({
    nameInErrors: 'moving the data of',
    stopsService: true,
    machineAfter: (machine, { service, folders }) =>
      withCopies(withStoppedContainer(machine, service), folders, 'whole'),
    statesIfCutOff: (machine, { service, folders }) => [
      withCopies(withStoppedContainer(machine, service), folders, 'begun'),
    ],
  }),
  /** Rename the old data folders in place. The node must already work with the copies. */
  leaveData: kind<
    OnService & {
      readonly copies: readonly Pick<DataFolderCopy, 'path' | 'old_folder_renamed_to'>[];
    }
  >({
    nameInErrors: 'renaming the old data folders of',
    machineAfter: (machine, { copies }) => {
      const { data_copies = [], ...rest } = machine;
      const otherCopies = data_copies.filter(({ path }) =>
        copies.every(copy => copy.path !== path),
      );
      return otherCopies.length === 0 ? rest : { ...rest, data_copies: otherCopies };
    },
  }),
  /** Write a small object where the cluster is to keep its data, from this machine, and delete it. */
  tryVolume: kind({
    nameInErrors: 'writing to the object storage',
    machineAfter: machine => machine,
  }),
  /** Save the machine's boot id, so that any run can see when the machine has rebooted. */
  planReboot: kind({
    nameInErrors: 'planning the reboot',
    machineAfter: machine => ({ ...machine, reboot_phase: 'due' }),
  }),
  /** Wait until no program there forbids a reboot, as apt and dnf do while they work. */
  awaitInhibitors: kind({
    nameInErrors: 'waiting for programs that forbid a reboot',
    machineAfter: machine => machine,
  }),
  /** Run a command that a person has typed, unchanged. It may change anything on the machine, and restart Docker. */
  runCommand: kind<{ readonly command: string }>({
    nameInErrors: 'running your command',
    repeatable: false,
    machineAfter: machine => machine,
  }),
  /** Reboot the machine and wait until it is back. `services` were stopped for this, and start again if it does not. */
  reboot: kind<{ readonly services: readonly ServiceName[] }>({
    nameInErrors: 'rebooting',
    machineAfter: machine => ({ ...machine, reboot_phase: 'back' }),
    statesIfCutOff: (machine, { services }) => [services.reduce(withRestartedContainer, machine)],
  }),
  /** Record on the machine that its reboot is over, so that a run that resumes this one does not reboot it again. */
  endReboot: kind({
    nameInErrors: 'saving the end of the reboot',
    machineAfter: machine => ({ ...machine, reboot_phase: 'done' }),
  }),
};

interface OnFolders {
  /** Absolute paths on the machine. */
  readonly folders: readonly string[];
}

type Kinds = typeof machineOperations;

export type MachineOperation = {
  [Kind in keyof Kinds]: { readonly kind: Kind } & OnHost &
    (Kinds[Kind] extends MachineOperationKind<infer Fields> ? Fields : never);
}[keyof Kinds];

export const machineOperationDefinition = (
  operation: MachineOperation,
): MachineOperationKind<MachineOperation> =>
  machineOperations[operation.kind] as MachineOperationKind<MachineOperation>;

const NO_DATA: BeData = { storage: 'empty', cluster_id: null, joined_cluster_id: null };
const STARTED = { state: 'running', health: 'starting', started_at: 'now' } as const;

const hostsByAddress = memoize(
  (desired: ClusterJson) => new Map(desired.hosts.map(host => [host.address, host])),
);

/** Throws for a machine that cluster.yaml does not name. */
export function declaredHostAt(desired: ClusterJson, address: string): CompiledHost {
  const host = hostsByAddress(desired).get(address);
  if (host === undefined) throw new Error(`${address} is not in cluster.json`);
  return host;
}

const hashesByPath = (files: CompiledHost['files']) =>
  Object.fromEntries(files.map(file => [file.path, file.sha256]));

function withServiceFiles(
  machine: ObservedMachine,
  { host, service }: OnHost & OnService,
  desired: ClusterJson,
): ObservedMachine {
  const files = declaredHostAt(desired, host).files.filter(
    file => file.service === null || file.service === service,
  );
  return { ...machine, file_hashes: { ...machine.file_hashes, ...hashesByPath(files) } };
}

function withPaths(
  machine: ObservedMachine,
  { host }: OnHost,
  desired: ClusterJson,
  paths: readonly string[],
): ObservedMachine {
  const files = declaredHostAt(desired, host).files.filter(({ path }) => paths.includes(path));
  return { ...machine, file_hashes: { ...machine.file_hashes, ...hashesByPath(files) } };
}

/** Returns the machine with a copy in this state for each folder. Without `tablets`, a copy keeps its earlier count. */
function withCopies(
  machine: ObservedMachine,
  folders: readonly DataMove[],
  state: DataFolderCopy['state'],
  tablets?: number,
): ObservedMachine {
  const { data_copies = [] } = machine;
  const newCopies = folders.map(({ oldFolder, newFolder: path }): DataFolderCopy => {
    const earlierCopy = data_copies.find(copy => copy.path === path);
    return {
      ...earlierCopy,
      path,
      old_folder: oldFolder,
      old_folder_renamed_to: `${oldFolder}.moved`,
      state,
      ...(tablets !== undefined && { tablet_count: tablets }),
    };
  });

  const otherCopies = data_copies.filter(copy => newCopies.every(({ path }) => path !== copy.path));
  return { ...machine, data_copies: [...otherCopies, ...newCopies] };
}

/** Marks complete data copies as outdated, because a node that runs again writes new data. */
const withOlderCopies = (machine: ObservedMachine): ObservedMachine =>
  machine.data_copies === undefined
    ? machine
    : {
        ...machine,
        data_copies: machine.data_copies.map(copy =>
          copy.state === 'whole' ? { ...copy, state: 'near' } : copy,
        ),
      };

const withoutWritingNote = ({ has_written_under_guard: _, ...state }: FeState): FeState => state;

const withBe = (machine: ObservedMachine, service: ServiceName, data: BeData): ObservedMachine => ({
  ...machine,
  be: { ...machine.be, [service]: data },
});

/** The start script of an FE judges its metadata anew. It takes an empty folder once it knows other FEs. */
const withNewStartScript = (machine: ObservedMachine, service: ServiceName): ObservedMachine =>
  service === 'starrocks-fe' && machine.fe.metadata === 'empty' && machine.fe.state.peers.length > 0
    ? updateFeData(machine, fe => ({ ...fe, state: { ...fe.state, metadata_refused: false } }))
    : machine;

function withEmptyStorage(
  machine: ObservedMachine,
  service: ServiceName,
  joinedClusterId: string | null,
): ObservedMachine {
  const { lost_folders: _, possibly_older_folders: __, ...data } = machine.be[service] ?? NO_DATA;
  return withBe(machine, service, { ...data, ...NO_DATA, joined_cluster_id: joinedClusterId });
}

const withContainer = (
  machine: ObservedMachine,
  service: string,
  change: Partial<Container>,
): ObservedMachine => ({
  ...machine,
  containers: machine.containers.map(container =>
    container.service === service ? { ...container, ...change } : container,
  ),
});

export const withStoppedContainer = (machine: ObservedMachine, service: string) =>
  withContainer(machine, service, { state: 'exited' });

const withRestartedContainer = (machine: ObservedMachine, service: ServiceName) =>
  withContainer(machine, service, { ...STARTED, restarts: 0, settings_being_changed: [] });

const withoutContainer = (machine: ObservedMachine, service: string): ObservedMachine => ({
  ...machine,
  containers: machine.containers.filter(container => container.service !== service),
});

const withNewContainer = (
  machine: ObservedMachine,
  container: Omit<Container, 'image_id' | 'restarts'>,
): ObservedMachine => ({
  ...machine,
  containers: [
    ...machine.containers.filter(({ service }) => service !== container.service),
    {
      ...container,
      image_id: machine.image_ids_by_reference[container.image] ?? 'unknown',
      restarts: 0,
    },
  ],
});
