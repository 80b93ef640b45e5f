import { lookup } from 'node:dns/promises';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../base/error.ts';
import {
  evaluateAllMachineConditions,
  probesForMachineChecks,
} from '../../diagnose/machine-checks.ts';
import type {
  ConditionResult,
  MachineChange,
  MachineCheckInput,
} from '../../planner/conditions/condition.ts';
import {
  BUCKET_ADDRESSES_FACT,
  bucketHostsOf,
  hasDockerBridge,
  withBridgesOfPeers,
} from '../../planner/conditions/docker-bridges.ts';
import { UNREACHABLE_FROM_PEERS_PROBE_NAME } from '../../planner/conditions/firewall.ts';
import {
  formatSelfResolvedIps,
  SELF_RESOLVED_IPS_PROBE_NAME,
} from '../../planner/conditions/host-names.ts';
import { firewalledRoutes } from '../../planner/conditions/network.ts';
import type { Fleet } from '../../planner/world/cluster-view.ts';
import type { ObservedMachine } from '../../planner/world/machines/observed-machine.ts';
import { reachedMachines } from '../../planner/world/world.ts';
import { machineFixCommand } from '../../remote/machine/machines/make-change.ts';
import { parseProbeAnswer, probeCommand } from '../../remote/machine/observation/probe.ts';
import { commandRecord, unwrittenRecordWarnings } from '../../report/audit-record.ts';
import type { AuditRecord } from '../../report/run-report.ts';
import { requestedHosts } from '../inputs/chosen-hosts.ts';
import { keepTaskRecord } from '../records/task-records.ts';
import type { RunOptions } from '../run-state.ts';
import { type ClusterMachines, clusterMachinesForHosts } from './cluster-machines.ts';

export interface ExaminedMachine {
  readonly host: CompiledHost;
  readonly machine: ObservedMachine;
  readonly fleet: Fleet;
  /** The result of every requirement check that applies to this machine. */
  readonly conditionResults: readonly ConditionResult[];
}

export interface MachineCheckResults {
  readonly machines: readonly ExaminedMachine[];
  /** Why machines were not examined, by address. */
  readonly errorsByAddress: ReadonlyMap<string, DeployError>;
}

type ProbedMachine = MachineCheckInput & Required<Pick<MachineCheckInput, 'probeAnswer'>>;

/** Adds to each machine's facts those that need the other machines' answers, such as whether they can connect to it. */
function withFactsFromPeers(probedMachines: readonly ProbedMachine[]): ProbedMachine[] {
  if (probedMachines.length < 2) return [...probedMachines];

  const selfResolvedIps = formatSelfResolvedIps(probedMachines);
  const blocked = probedMachines.flatMap(probed =>
    (['nodes', 'prometheus', 'haproxy'] as const).flatMap(source =>
      firewalledRoutes(probed, source),
    ),
  );
  const unreachableAddresses = new Set(blocked.map(({ toAddress }) => toAddress));

  return probedMachines.map(probed => {
    const machineFacts = {
      ...probed.probeAnswer.machineFacts,
      [UNREACHABLE_FROM_PEERS_PROBE_NAME]: unreachableAddresses.has(probed.host.address)
        ? 'yes'
        : 'no',
      [SELF_RESOLVED_IPS_PROBE_NAME]: selfResolvedIps,
    };
    return { ...probed, probeAnswer: { ...probed.probeAnswer, machineFacts } };
  });
}

/** Adds the IP addresses that the buckets have for this computer. Only a machine with a bridge of Docker needs them. */
async function withBucketAddresses(
  machines: readonly ProbedMachine[],
  cluster: ClusterJson,
): Promise<ProbedMachine[]> {
  if (!machines.some(hasDockerBridge)) return [...machines];

  const pairs = await Promise.all(
    bucketHostsOf(cluster).map(name =>
      lookup(name, 4).then(
        ({ address }) => `${name}=${address}`,
        () => '',
      ),
    ),
  );
  return machines.map(probed => {
    const machineFacts = {
      ...probed.probeAnswer.machineFacts,
      [BUCKET_ADDRESSES_FACT]: pairs.join(' '),
    };
    return { ...probed, probeAnswer: { ...probed.probeAnswer, machineFacts } };
  });
}

/** The timeout of one fix on a machine. It is long, because installing a package may need a large download. */
const CHANGE_MS = 30 * 60_000;

/** Checks and prepares the chosen machines of cluster.yaml, deployed or not, over one connection to each. */
export class MachineExaminer {
  readonly #options: RunOptions;
  readonly #hosts: readonly CompiledHost[];
  readonly #machines: ClusterMachines;
  readonly #started = new Date().toISOString();
  readonly #fixesByAddress = new Map<string, AuditRecord['steps']>();
  /** The machines whose record lacks their last fix. */
  readonly #unrecorded = new Set<string>();

  constructor(options: RunOptions) {
    this.#options = options;
    this.#hosts = requestedHosts(options);
    this.#machines = clusterMachinesForHosts(this.#hosts, options);
  }

  get generatedFolder(): string {
    return this.#options.generatedFolder;
  }

  /** Runs the checks of `doctor`. */
  async look(): Promise<MachineCheckResults> {
    const machines = reachedMachines(await this.#machines.observeMachines());
    const fleet = { desired: this.#options.desired.cluster, machines };
    const errorsByAddress = new Map(
      [...this.#machines.unreached].filter(([address]) => !machines.has(address)),
    );

    const probedMachines = await Promise.all(
      this.#hosts.map(async host => {
        const machine = machines.get(host.address);
        if (machine === undefined) return [];
        try {
          return [await this.#probeMachine({ host, machine, fleet })];
        } catch (error) {
          if (!(error instanceof DeployError)) throw error;
          // A machine that fails here must not hide the results of the others.
          errorsByAddress.set(host.address, error);
          return [];
        }
      }),
    );

    const examined = withFactsFromPeers(
      withBridgesOfPeers(await withBucketAddresses(probedMachines.flat(), fleet.desired)),
    );
    return {
      machines: examined.map(probed => ({
        ...probed,
        conditionResults: evaluateAllMachineConditions(probed),
      })),
      errorsByAddress,
    };
  }

  async #probeMachine(
    input: Pick<MachineCheckInput, 'host' | 'machine' | 'fleet'>,
  ): Promise<ProbedMachine> {
    const { host } = input;
    const questions = probesForMachineChecks(host, input.fleet);
    const { connections } = this.#machines;
    const [{ stdout }, forwards] = await Promise.all([
      connections.exec(host, probeCommand(questions, this.#options.desired.cluster.timeouts)),
      connections.forwards(host),
    ]);

    const { machineFacts, connectResultsByTarget } = parseProbeAnswer(questions, stdout);
    const probeAnswer = {
      machineFacts: { ...machineFacts, forwards: yesNoOrUnknown(forwards) },
      connectResultsByTarget,
    };
    return {
      ...input,
      probeAnswer,
      files: this.#options.desired.filesByHost.get(host.address) ?? new Map(),
    };
  }

  /**
   * Applies these changes in order, as root. A change that has begun finishes even if this program ends.
   * @param title names the fix in the machine's record
   * @returns null on success; otherwise why a change failed, and the later ones are skipped
   */
  async make(
    examined: Pick<ExaminedMachine, 'host' | 'machine'>,
    changes: readonly MachineChange[],
    title: string,
  ): Promise<string | null> {
    const started = new Date().toISOString();
    const error = await this.#applyChanges(examined, changes);
    await this.#recordFix(examined, {
      title,
      outcome: error === null ? 'done' : 'failed',
      started,
    });
    return error;
  }

  /** Names the machines that could not write the record of their fixes. */
  recordWarnings(): string[] {
    return unwrittenRecordWarnings([...this.#unrecorded]);
  }

  async #recordFix(
    { host, machine }: Pick<ExaminedMachine, 'host' | 'machine'>,
    fix: Omit<AuditRecord['steps'][number], 'ended'>,
  ): Promise<void> {
    const { desired, provenance } = this.#options;
    const ended = new Date().toISOString();
    const steps = [...(this.#fixesByAddress.get(host.address) ?? []), { ...fix, ended }];
    this.#fixesByAddress.set(host.address, steps);

    const outcome = steps.some(step => step.outcome === 'failed') ? 'failed' : 'changed';
    const record = commandRecord(
      {
        cluster: desired.cluster.cluster,
        mode: 'doctor',
        outcome,
        started: this.#started,
        ended,
        steps,
      },
      provenance,
    );

    // Without its disk, deploy_dir must stay empty.
    const isUnmounted = machine.unmounted_folders?.includes(host.deploy_dir) === true;
    const isRecorded =
      !isUnmounted &&
      (await keepTaskRecord(this.#machines.connections, [host], record, 'create')).length === 0;
    if (isRecorded) this.#unrecorded.delete(host.address);
    else this.#unrecorded.add(host.address);
  }

  async #applyChanges(
    { host, machine }: Pick<ExaminedMachine, 'host' | 'machine'>,
    changes: readonly MachineChange[],
  ): Promise<string | null> {
    const { connections } = this.#machines;
    const sudo = host.ssh.sudo || machine.is_without_root === true ? 'sudo -n ' : '';
    const limits = { timeoutMs: CHANGE_MS, maxBytes: 2 ** 20 };

    for (const change of changes) {
      const { exitCode, stdout, stderr } = await connections
        .reached(host.address)
        .exec(`${sudo}${machineFixCommand(change)}`, limits);
      if (exitCode !== 0 && change.kind !== 'try')
        return `${stdout}${stderr}`.trim() || `exit code ${exitCode}`;
    }
    return null;
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#machines.close();
  }
}

function yesNoOrUnknown(answer: boolean | null): string {
  if (answer === null) return '?';
  return answer ? 'yes' : 'no';
}
