import type { Remedy } from '#compiler/base/way-out.ts';
import { type ClusterOptions, LAB_DEFAULTS, type Named } from '../e2e/cluster-yaml.ts';
import { RECOVERY_DEFAULTS } from '../e2e/recovery-commands.ts';
import { patience } from '../lab/real-images.ts';
import type { DraftHost } from '../worlds/declared.ts';
import { SimulatedRepository } from '../worlds/operator/model/repository.ts';
import { RELEASES } from '../worlds/recipe.ts';
import {
  CHANGE_MARK,
  type Declaration,
  type DeclaredMachine,
  USUAL_FOLDERS,
} from './declaration.ts';
import { type LabDay, recipeOf } from './lab-days.ts';

/** Without these, StarRocks lets minutes or hours pass before it repairs tablets, or erases a view's old partitions. */
export const QUICK_REPAIR = {
  fe_conf: {
    ...RECOVERY_DEFAULTS.fe_conf,
    tablet_sched_colocate_balance_wait_system_stable_time_s: '5',
    tablet_sched_colocate_be_down_tolerate_time_s: '30',
    partition_recycle_retention_period_secs: '10',
    catalog_recycle_bin_erase_min_latency_ms: '10000',
  },
  be_conf: { ...LAB_DEFAULTS.be_conf, ...RECOVERY_DEFAULTS.be_conf },
};

type Yaml = Readonly<Record<string, unknown>>;

/** The parts of a cluster.yaml from `import` that describe the containers of an adopted cluster. */
export interface Imported {
  readonly cluster: string;
  readonly defaults: Yaml & Partial<Record<keyof typeof QUICK_REPAIR, Yaml>>;
}

const MODEL_ADDRESS = /\b10\.0\.0\.(\d+)\b/g;
const HEARTBEAT_PORTS = { usual: 9050, moved: 9150 };

/** The simulator's cluster.yaml and its edits, for the machines and releases of a lab. */
export class LabRepository {
  imported: Imported | undefined;
  readonly #day: LabDay;
  readonly #model: SimulatedRepository;
  readonly #hosts: readonly Named[];
  readonly #releases: readonly string[];

  /** @param releases the release with which the day begins, and the next one if the run has it */
  constructor(day: LabDay, hosts: readonly Named[], releases: readonly string[]) {
    this.#day = day;
    this.#model = new SimulatedRepository(recipeOf(day));
    this.#hosts = hosts;
    this.#releases = releases;
  }

  get replicas(): number {
    return this.#model.desired.default_replication_num;
  }

  /** Returns a text of the model with the addresses of the lab. */
  inLab(text: string): string {
    return text.replace(MODEL_ADDRESS, (_, number) => this.#hostAt(Number(number) - 1).address);
  }

  changeAgain(): void {
    this.#model.changeAgain();
  }

  /** Returns a function that makes the edit; null if it is impossible, or would change nothing. */
  prepare(
    remedy: Extract<Remedy, { edit: string }>,
    address: string | undefined,
    hasMetadata?: (address: string) => boolean,
  ): (() => void) | null {
    const index = this.#hosts.findIndex(host => host.address === address);
    const release = 'value' in remedy ? this.#releases.indexOf(`${remedy.value}`) : -1;
    const inModel =
      release < 0 ? remedy : { ...remedy, value: RELEASES[this.#day.release + release] ?? '' };
    return this.#model.prepare(
      inModel,
      index < 0 ? null : `10.0.0.${index + 1}`,
      one => hasMetadata?.(this.inLab(one)) === true,
    );
  }

  get declaration(): Declaration {
    const { hosts, release, query_port } = this.#model.draft;
    const real = this.#releases[release - this.#day.release];
    if (real === undefined)
      throw new Error('The day changes the release, and the run has no images of that one.');
    const machines = hosts.flatMap((host, index) =>
      host === null ? [] : this.#machineOf(host, index),
    );
    return { release: real, queryPort: query_port, machines };
  }

  get clusterOptions(): ClusterOptions {
    const { draft, desired } = this.#model;
    const { release, queryPort, machines } = this.declaration;
    const { cluster = 'lab', defaults = LAB_DEFAULTS }: Partial<Imported> = this.imported ?? {};
    const lostDisks = desired.hosts.flatMap(({ address, disks_lost }) =>
      disks_lost ? this.inLab(address) : [],
    );
    const entries = machines.map(one => ({
      ...this.#hosts.find(({ address }) => address === one.address)?.entry,
      ...entryOf(one),
      ...(lostDisks.includes(one.address) && { disks_lost: true }),
    }));
    return {
      version: release,
      password: this.#day.password,
      more: {
        cluster,
        master_host: this.#hostAt(draft.master).address,
        default_replication_num: this.replicas,
        allow_outage: desired.allow_outage,
        hosts: entries,
        defaults: {
          ...defaults,
          fe_conf: { ...this.imported?.defaults.fe_conf, ...QUICK_REPAIR.fe_conf },
          be_conf: { ...this.imported?.defaults.be_conf, ...QUICK_REPAIR.be_conf },
          ports: { edit_log_port: draft.edit_log_port, query_port: queryPort },
        },
        timeouts: { ssh: 8, drain: patience(30_000) / 1000 },
      },
    };
  }

  #machineOf(host: DraftHost, index: number): DeclaredMachine {
    const storage = host.data === undefined ? USUAL_FOLDERS.be : `${host.data}/be`;
    const be = {
      port: host.be_ports_moved ? HEARTBEAT_PORTS.moved : HEARTBEAT_PORTS.usual,
      folders: host.disks === 2 ? [storage, '/data2/be'] : [storage],
      isChanged: host.be_conf !== undefined,
    };
    return {
      address: this.#hostAt(index).address,
      fe: host.fe && {
        role: host.fe,
        port: this.#model.draft.edit_log_port,
        folders: [host.meta === undefined ? USUAL_FOLDERS.fe : `${host.meta}/fe`],
        isChanged: host.fe_conf !== undefined,
      },
      be: host.be === 0 ? null : be,
      isInMaintenance: host.maintenance === true,
    };
  }

  #hostAt(index: number): Named {
    const host = this.#hosts[index];
    if (host === undefined)
      throw new Error(`The day needs more than the ${this.#hosts.length} machines of its lab.`);
    return host;
  }
}

/** Has little more than what differs from the defaults, as a person would write it. */
function entryOf({ fe, be, isInMaintenance }: DeclaredMachine): Yaml {
  const mark = { [CHANGE_MARK]: 'yes' };
  return {
    fe: fe?.role ?? 'none',
    ...(fe?.isChanged && { fe_env: mark }),
    ...(fe && fe.folders[0] !== USUAL_FOLDERS.fe && { folders: { fe_meta: fe.folders[0] } }),
    ...(be === null && { be: 'none' }),
    ...(be?.isChanged && { be_env: mark }),
    ...(be &&
      be.folders.join() !== USUAL_FOLDERS.be && {
        be: { storage: be.folders.map(path => ({ path })) },
      }),
    // A BE without this line keeps its last port, so the hint for a moved one asks for the line.
    ...(be && { ports: { heartbeat_service_port: be.port } }),
    ...(isInMaintenance && { maintenance: true }),
  };
}
