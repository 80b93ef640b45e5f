import { setTimeout as sleep } from 'node:timers/promises';
import { NOT_READ } from '#compiler/contract/known-or-unknown.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { abbreviateList, plural } from '#compiler/diagnostics/message-text.ts';
import { makeProblem, type Problem } from '../../base/error.ts';
import {
  isHaltedByRun,
  isLoading,
  isSameLoad,
  LOAD_KINDS,
  type LoadJob,
  type LoadKind,
  loadsToKeepRunning,
  type OwedLoad,
} from '../../planner/world/load-jobs.ts';
import { stopsService } from '../../planner/world/operation.ts';
import type { Step, StepAction } from '../../planner/world/step.ts';
import type { World } from '../../planner/world/world.ts';
import type { LiveLoads } from '../../remote/starrocks/live/loads.ts';
import { bareStarRocksErrorText, classifySqlError } from '../../remote/starrocks/sql-failure.ts';
import type { RunOptions, RunState } from '../run-state.ts';
import type { LoadLedger } from './load-ledger.ts';

export type LoadOutcome = Partial<Pick<RunState, 'problems' | 'notes' | 'statements'>>;

/** Looks after the loads during one run. */
export interface LoadWatch {
  /** @returns whether this took so long that the cluster must be observed again before the steps begin */
  beforeSteps(steps: readonly Step[], world: World): Promise<boolean>;
  finish(world: World): Promise<LoadOutcome>;
}

export interface LoadContext extends Pick<RunOptions, 'onProgress' | 'signal'> {
  readonly ledger: LoadLedger;
  readonly loads: Pick<LiveLoads, 'list' | 'send'>;
  readonly intent: RunOptions['request']['intent'];
  /** Tests shorten it. */
  readonly pace?: typeof PACE;
}

/** StarRocks schedules jobs every 10 s, and by default a first task ends 25 s later. */
const PACE = { pollMs: 1000, limitMs: 90_000 };
/** A BE that has just started may fail a first try. */
const MAX_RESUMES = 3;
const FRESH_MS = 1000;

const REMOVING_ACTIONS: ReadonlySet<StepAction> = new Set(['drain', 'drop', 'forget', 'reboot']);

const mayHaltLoads = ({ action, operations }: Step): boolean =>
  REMOVING_ACTIONS.has(action) || operations.some(stopsService);

/** The tries to resume one job. */
interface Resumption {
  readonly tries: number;
  readonly progress: string | undefined;
  readonly refusal: string | null;
}

/** Records the loads that run before a run disturbs them, and resumes those that the run has halted. */
export class LoadKeeper implements LoadWatch {
  readonly #context: LoadContext;
  readonly #resumptionsById = new Map<string, Resumption>();
  readonly #listedKinds = new Set<LoadKind>();
  /** The reason for each kind whose last listing has failed. */
  readonly #failuresByKind = new Map<LoadKind, string>();
  /** Only the leader's memory has the reason of a pause. So if this run starts the leader, each reason arose during it. */
  readonly #startsLeader: boolean;
  #lastSteps = '';

  constructor(context: LoadContext, before: World) {
    this.#context = context;
    this.#startsLeader = !before.cluster.known && context.ledger.record.cluster_id !== '';
  }

  get #owed(): readonly OwedLoad[] {
    return this.#context.ledger.record.jobs;
  }

  /** Lists the routine loads before every stop, because a new leader no longer shows that a person has paused one. */
  async beforeSteps(steps: readonly Step[], world: World): Promise<boolean> {
    const key = steps.map(({ action, host, service }) => `${action} ${host} ${service}`).join();
    if (key === this.#lastSteps || !steps.some(mayHaltLoads)) return false;
    this.#lastSteps = key;
    const begun = performance.now();
    await this.#update(
      world,
      LOAD_KINDS.filter(kind => kind === 'routine load' || !this.#listedKinds.has(kind)),
    );
    return performance.now() - begun > FRESH_MS;
  }

  /** Pauses the routine loads of these databases until `finish`. @returns a warning for each that goes on */
  async pause(world: World, databases: readonly string[]): Promise<string[]> {
    const { ledger, loads } = this.#context;
    const all = await this.#update(world, ['routine load']);
    const chosen = all.filter(job => isLoading(job) && databases.includes(job.source?.database ?? ''));
    const mark = (at: (one: OwedLoad) => string): Promise<void> =>
      ledger.save({
        jobs: this.#owed.map(one => (chosen.some(job => isSameLoad(job, one)) ? { ...one, paused_at: at(one) } : one)),
      });
    await mark(() => '');
    if (!ledger.isSaved) return ['The backup has paused no routine load, because no machine could record that.'];
    const warnings: string[] = [];
    for (const { name, source } of chosen) {
      const answer = await loads.send(world, source?.pause_statement ?? '');
      if (!answer.known)
        warnings.push(`The backup could not pause the routine load ${name}: ${refusalText(answer.reason)}.`);
    }
    const paused = await loads.list(world, 'routine load');
    if (paused.known) await mark(one => paused.value.find(job => isSameLoad(job, one))?.source?.progress ?? '');
    return warnings;
  }

  async finish(world: World): Promise<LoadOutcome> {
    const { ledger, intent, signal } = this.#context;
    const notes = [...this.#failuresByKind].flatMap(([kind, why]) =>
      this.#listedKinds.has(kind)
        ? []
        : `This run could not list the ${kind}s, so check that they run afterwards: ${why}.`,
    );
    if (intent === 'stop' || signal.aborted) return { notes: [...notes, ...this.#handOverNotes()] };
    if (this.#owed.length === 0 && !this.#startsLeader) return { notes };
    const jobs = [
      ...(await this.#resumeRoutineLoads(world)),
      ...(await this.#update(
        world,
        LOAD_KINDS.filter(kind => kind !== 'routine load' && this.#owed.some(one => one.kind === kind)),
      )),
    ];
    if (signal.aborted) return { notes: [...notes, ...this.#handOverNotes()] };
    const unseen = this.#owed.filter(one => !jobs.some(job => isSameLoad(job, one)));
    const halted = jobs.filter(job => job.state !== 'running');
    // A load may still halt for as long as a BE is down, so the run that starts this BE needs the record.
    const isWhole = world.cluster.known && world.cluster.value.backends.every(({ alive }) => alive);
    if (isWhole) await ledger.save({ jobs: unseen });
    return {
      notes,
      problems: [...this.#haltedProblems(halted), ...this.#unseenProblems(unseen)],
      statements: halted.map(({ resume_statement }) => `${resume_statement};`),
    };
  }

  /** Lists these kinds, and updates the record. @returns the listed jobs that must run after the run */
  async #update(world: World, kinds: readonly LoadKind[]): Promise<LoadJob[]> {
    const { ledger, loads } = this.#context;
    const answers = await Promise.all(kinds.map(async kind => ({ kind, answer: await loads.list(world, kind) })));
    for (const { kind, answer } of answers) {
      this.#failuresByKind.delete(kind);
      if (answer.known) this.#listedKinds.add(kind);
      else if (answer !== NOT_READ) this.#failuresByKind.set(kind, bareStarRocksErrorText(answer.reason));
    }
    const jobs = answers.flatMap(({ answer }) => (answer.known ? answer.value : []));
    const isNewlyHalted = (job: LoadJob) =>
      this.#startsLeader && job.state === 'outage' && !this.#owed.some(one => isSameLoad(one, job));
    const kept = loadsToKeepRunning(jobs, [
      ...this.#owed,
      ...jobs.filter(isNewlyHalted).map(({ kind, id, name }) => ({ kind, id, name })),
    ]);
    const isListed = (kind: LoadKind) => answers.some(one => one.kind === kind && one.answer.known);
    await ledger.save({
      jobs: LOAD_KINDS.flatMap(kind => (isListed(kind) ? kept : this.#owed).filter(one => one.kind === kind)),
    });
    return jobs.filter(job => kept.some(one => isSameLoad(one, job)));
  }

  /** Resumes the halted jobs, and waits until each job runs or is given up. @returns the jobs as they were listed last */
  async #resumeRoutineLoads(world: World): Promise<LoadJob[]> {
    const { onProgress, signal, pace = PACE } = this.#context;
    const end = performance.now() + pace.limitMs;
    for (;;) {
      const jobs = await this.#update(world, ['routine load']);
      const open = this.#failuresByKind.has('routine load')
        ? this.#owed.filter(({ kind }) => kind === 'routine load')
        : jobs.filter(job => this.#needsResume(job) || this.#isUnproven(job));
      const isOver = open.length === 0 || performance.now() > end || signal.aborted;
      onProgress({
        host: null,
        service: null,
        activity: isOver ? null : `waiting until these loads run: ${namesOf(open)}`,
      });
      if (isOver) return jobs;
      for (const job of jobs) if (this.#needsResume(job)) await this.#resume(world, job);
      await sleep(pace.pollMs);
    }
  }

  #needsResume(job: LoadJob): boolean {
    const { tries = 0 } = this.#resumptionsById.get(job.id) ?? {};
    return tries < MAX_RESUMES && this.#owed.some(one => isSameLoad(one, job) && isHaltedByRun(job, one));
  }

  /** StarRocks shows a resumed job as running before its first task, which may pause it again. */
  #isUnproven({ id, state, source }: LoadJob): boolean {
    const isUnmoved = this.#resumptionsById.get(id)?.progress === source?.progress && source?.is_idle === false;
    return state === 'starting' || (state === 'running' && isUnmoved);
  }

  async #resume(world: World, { id, source, resume_statement }: LoadJob): Promise<void> {
    const answer = await this.#context.loads.send(world, resume_statement);
    const tries = (this.#resumptionsById.get(id)?.tries ?? 0) + 1;
    this.#resumptionsById.set(id, {
      tries,
      progress: source?.progress,
      refusal: answer.known ? null : refusalText(answer.reason),
    });
  }

  #handOverNotes(): string[] {
    if (this.#owed.length === 0) return [];
    const next = this.#context.ledger.isSaved
      ? `${quoteCommand('start')} or a deploy resumes or names them.`
      : 'No machine could record that, so resume them yourself.';
    return [`These loads may halt while nodes are down: ${namesOf(this.#owed)}. ${next}`];
  }

  #haltedProblems(halted: readonly LoadJob[]): Problem[] {
    if (halted.length === 0) return [];
    const why = ({ id, reason }: LoadJob) =>
      this.#resumptionsById.get(id)?.refusal ?? (reason || 'StarRocks has not scheduled it');
    const message = `${plural(halted.length, 'load ran before, and does', 'loads ran before, and do')} not run now.`;
    const detail = halted.map(job => `${job.kind} ${job.name}: ${why(job)}`);
    return [
      makeProblem({ code: 'E_LOADS', message, detail, hint: 'Fix the cause, and run the printed statements as root.' }),
    ];
  }

  #unseenProblems(unseen: readonly OwedLoad[]): Problem[] {
    if (unseen.length === 0) return [];
    const [why = 'that needs a leader, and BEs that answer'] = this.#failuresByKind.values();
    const message = `This run could not check that the loads ${namesOf(unseen)} run: ${why}.`;
    return [
      makeProblem({ code: 'E_LOADS', message, hint: `Fix that, and run ${quoteCommand('start')}: it resumes them.` }),
    ];
  }
}

const namesOf = (jobs: readonly OwedLoad[]): string =>
  abbreviateList(
    jobs.map(({ name }) => name),
    5,
  );

const refusalText = (reason: string): string =>
  classifySqlError(reason) === 'no-privilege'
    ? 'the deploy user lacks INSERT on its table'
    : bareStarRocksErrorText(reason);
