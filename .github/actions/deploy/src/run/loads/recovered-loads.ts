import { abbreviateList } from '#compiler/diagnostics/message-text.ts';
import { isLoading, LOAD_KINDS, type LoadJob } from '../../planner/world/load-jobs.ts';
import { qualifiedTableName } from '../../planner/world/replica-map.ts';
import type { Step } from '../../planner/world/step.ts';
import { reachedMachines, type World } from '../../planner/world/world.ts';
import type { LoadContext, LoadOutcome, LoadWatch } from './load-keeper.ts';

const MAY_HAVE_STOPPED = 'may have stopped while the cluster took no writes';

/** Names the loads that a recovery leaves halted. It resumes none, because a job may load its messages twice. */
export class RecoveredLoads implements LoadWatch {
  readonly #context: LoadContext;
  readonly #user: string | undefined;

  /** @param user the deploy user, unless that is root */
  constructor(context: LoadContext, user: string | undefined) {
    this.#context = context;
    this.#user = user;
  }

  /** Forgets the jobs that an earlier run has recorded, so that the next deploy does not resume them either. */
  async beforeSteps(steps: readonly Step[], world: World): Promise<boolean> {
    const { ledger } = this.#context;
    const raised = steps
      .flatMap(({ operations }) => operations)
      .flatMap(one => (one.kind === 'sql' && one.statement.kind === 'raiseVersions' ? one.statement.partitions : []))
      .map(qualifiedTableName);
    await ledger.save({ jobs: [], raised_tables: [...new Set([...ledger.record.raised_tables, ...raised])] });
    if (ledger.record.raised_tables.length > 0) await this.#pauseJobsBehind(world);
    return false;
  }

  /**
   * A short recovery ends before a task has failed. The job would then load its messages again as soon as the FE takes
   * writes, and overwrite the right offsets in Kafka. `finish` names a job that could not be paused.
   */
  async #pauseJobsBehind(world: World): Promise<void> {
    const { loads } = this.#context;
    const jobs = await loads.list(world, 'routine load');
    for (const job of jobs.known ? jobs.value : [])
      if (isLoading(job) && this.#isBehind(job)) await loads.send(world, job.source?.pause_statement ?? '');
  }

  #isBehind({ source }: LoadJob): boolean {
    return source !== undefined && this.#context.ledger.record.raised_tables.includes(qualifiedTableName(source));
  }

  async finish(world: World): Promise<LoadOutcome> {
    const { ledger, loads, signal } = this.#context;
    const isUnfinished = [...reachedMachines(world.hosts).values()].some(({ fe }) => fe.recovery !== undefined);
    if (isUnfinished || !world.cluster.known || signal.aborted) return {};
    const answers = await Promise.all(LOAD_KINDS.map(kind => loads.list(world, kind)));
    const jobs = answers.flatMap(answer => (answer.known ? answer.value : [])).filter(({ state }) => state !== 'ended');
    const { raised_tables } = ledger.record;
    const behind = jobs.filter(job => this.#isBehind(job));
    const halted = jobs.filter(job => !isLoading(job) && job.state !== 'by-hand' && !behind.includes(job));
    const [unread] = answers.flatMap(answer => (answer.known ? [] : answer.reason));
    await ledger.save({ raised_tables: [] });
    return {
      notes: [
        ...behind.map(offsetsBehindNote),
        ...(halted.length === 0 ? [] : [haltedNote(halted)]),
        ...(unread === undefined ? [] : [unlistedNote(unread, raised_tables)]),
        ...(this.#user === undefined
          ? []
          : [`Materialized views ${MAY_HAVE_STOPPED}. Check those that the user ${this.#user} may not see.`]),
      ],
      statements: halted.map(({ resume_statement }) => `${resume_statement};`),
    };
  }
}

/** After each transaction, the BE commits the next offsets to the job's consumer group (routine_load_task_executor.cpp). */
function offsetsBehindNote(job: LoadJob): string {
  const { table, group } = job.source ?? {};
  const opening = `The offsets of the routine load ${job.name} are older than the rows of ${table}.`;
  if (isLoading(job)) return `${opening} This run could not pause it, so look for rows that it has loaded twice.`;
  const where = group
    ? `the CURRENT-OFFSET that Kafka shows for the group ${group}`
    : "the position of the table's newest rows";
  return `${opening} Do not resume it: it would load rows twice. Stop it, and create it again at ${where}: see .github/actions/deploy/docs/clients.md#kafka.`;
}

const haltedNote = (jobs: readonly LoadJob[]): string =>
  `These loads are halted, by the recovery or from before: ${abbreviateList(
    jobs.map(({ name }) => name),
    20,
  )}. The printed statements resume them.`;

const unlistedNote = (why: string, tables: readonly string[]): string =>
  `Routine loads, pipes and materialized views ${MAY_HAVE_STOPPED}. They could not be listed: ${why}.${tables.length === 0 ? '' : ` A routine load into ${abbreviateList(tables, 20)} would load rows twice.`}`;
