import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { nullOnDeployError } from '../../base/error.ts';
import { type LoadRecord, loadRecordText, newestLoadRecord } from '../../planner/world/load-jobs.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import type { MachineSession } from '../../remote/machine/session.ts';

export interface LedgerMachines {
  readonly lockedHosts: ReadonlySet<string>;
  open(host: CompiledHost): Promise<Pick<MachineSession, 'writeLoads'>>;
}

export function loadRecordOf({ hosts, cluster }: Pick<World, 'hosts' | 'cluster'>): LoadRecord {
  const frontends = [...reachedMachines(hosts).values()].map(({ fe }) => fe);
  const [id] = [...(cluster.known ? cluster.value.frontends : []), ...frontends].flatMap(one => one.cluster_id ?? []);
  return newestLoadRecord(
    frontends.flatMap(({ state }) => state.load_record ?? []),
    id ?? '',
  );
}

/** Keeps the record of loads on the FE machines that a run has locked. They are a majority, so every later run finds it. */
export class LoadLedger {
  readonly #hosts: readonly CompiledHost[];
  readonly #machines: LedgerMachines;
  record: LoadRecord;
  /** False if no machine has taken the last change. A full disk must not keep a run from repairing the cluster. */
  isSaved = true;

  /** @param world as observed under the lock */
  constructor(hosts: readonly CompiledHost[], machines: LedgerMachines, world: World) {
    this.#hosts = hosts;
    this.#machines = machines;
    this.record = loadRecordOf(world);
  }

  async save(change: Partial<Pick<LoadRecord, 'jobs' | 'raised_tables'>>): Promise<void> {
    const changed = { ...this.record, ...change };
    if (loadRecordText(changed) === loadRecordText(this.record)) return;
    this.record = { ...changed, revision: changed.revision + 1 };
    const write = async (host: CompiledHost) =>
      (await this.#machines.open(host)).writeLoads(loadRecordText(this.record));
    const locked = this.#hosts.filter(({ address, fe }) => fe !== null && this.#machines.lockedHosts.has(address));
    this.isSaved = (await Promise.all(locked.map(host => nullOnDeployError(write(host))))).some(one => one !== null);
  }
}
