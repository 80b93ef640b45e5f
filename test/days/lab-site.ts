import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Remedy, RemedyPlace } from '#compiler/base/way-out.ts';
import { VERB_DESCRIPTIONS } from '#deploy/base/verbs.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { outputIn } from '../e2e/command-line.ts';
import { patience } from '../lab/real-images.ts';
import {
  type Command,
  type Inspection,
  isCommand,
  isLook,
  type Site,
  type Told,
} from '../worlds/operator/site.ts';
import { toldOfDiagnosis, toldOfFindings, toldOfProblem } from '../worlds/operator/told.ts';
import type { LabJudge } from './judge.ts';
import type { Machines, Work } from './machines.ts';
import type { Setting } from './past.ts';
import type { Sight } from './witness.ts';

/** How long nothing must happen before a person goes on: after a command, and after the advice to wait. */
export const QUIET_MS = { usual: patience(5000), waiting: patience(20_000) };

const GOOD_NEWS: readonly RunReport['outcome'][] = ['converged', 'unchanged', 'changed'];

const DROP_OF_OWN_TABLE = /DROP TABLE `?_statistics_`?\.\S+ FORCE/g;
const DROP_OF_DEAD_BACKEND = /ALTER SYSTEM DROP BACKEND "[^"]+" FORCE/g;

/** The cluster as the faults have left it. */
export interface Aftermath extends Setting, Pick<Inspection, 'tables'> {
  readonly machines: Machines;
  readonly judge: LabJudge;
  /** The last sight with a leader. */
  readonly before: Sight;
  /** Gets the titles of the steps. */
  readonly log: string[];
  /** Gets the report of each command. */
  readonly folder: string;
}

/** The machines of a lab as a place to work. The operator types real commands there, and reads their `--json`. */
export class LabSite implements Site {
  readonly #at: Aftermath;
  #sight: Sight;
  #voters: readonly string[] = [];
  #commands = 0;
  #lastHints = '';
  /** The command that has just found no fault. */
  #goodNews: string | undefined;
  /** States of the cluster that waiting has not ended. */
  readonly #waitedInVain = new Set<string>();
  readonly #lostTables = new Set<string>();
  #hasRunStep = false;

  constructor(aftermath: Aftermath) {
    this.#at = aftermath;
    this.#sight = this.#note(aftermath.before);
  }

  /** The tables of which the faults have destroyed a tablet. */
  get lostTables(): string[] {
    return [...this.#lostTables];
  }

  addresses(of: 'machines' | 'frontends'): string[] {
    const { machines } = this.#at.repository.declaration;
    return machines
      .filter(({ fe }) => of === 'machines' || fe !== null)
      .map(({ address }) => address);
  }

  async run(command: Command): Promise<Told[]> {
    const { cluster, judge, log, folder } = this.#at;
    if (command.options?.['accept-loss'] !== undefined) judge.agree();
    const { stdout, stderr } = await outputIn(cluster.project, wordsOf(command));
    judge.endCommand();
    this.#commands += 1;
    writeFileSync(join(folder, `${this.#commands}-${command.run}.txt`), `${stderr}\n${stdout}`);
    if (!stdout.startsWith('{')) throw new Error(`${command.run} has printed no report: ${stderr}`);
    const report: RunReport = JSON.parse(stdout);
    for (const { title, outcome, started } of report.steps)
      if (started !== null) log.push(`    ${title}${outcome === 'done' ? '' : ` (${outcome})`}`);
    this.#hasRunStep ||= report.steps.some(({ started }) => started !== null);
    const isWhole =
      command.host === undefined && (command.run === 'deploy' || command.run === 'status');
    if (isWhole && GOOD_NEWS.includes(report.outcome)) this.#goodNews = command.run;
    const told = toldIn(report);
    for (const { message, ways_out } of told)
      if (ways_out.flat().some(isAboutLoss)) judge.show(message);
    this.#lastHints = told.map(({ hint }) => hint).join('\n');
    return told;
  }

  prepare(remedy: Exclude<Remedy, Command>, place: RemedyPlace): (() => Promise<void>) | null {
    const work = this.#workFor(remedy, place);
    return work && (async () => void (await work()));
  }

  #workFor(remedy: Exclude<Remedy, Command>, place: RemedyPlace): Work | null {
    const { repository, machines, judge } = this.#at;
    if ('wait' in remedy)
      return this.#waitedInVain.has(this.#sight.state) ? null : () => this.#wait();
    if ('fix' in remedy && remedy.fix === 'drop-tables')
      return this.#runFromHints(DROP_OF_OWN_TABLE);
    if ('fix' in remedy && remedy.fix === 'other') return this.#runFromHints(DROP_OF_DEAD_BACKEND);
    if ('fix' in remedy) {
      const work = machines.prepare(remedy.fix, place, this.#sight);
      return work && (() => work().then(() => this.#watch(QUIET_MS.usual)));
    }
    const edit = repository.prepare(remedy, place.host, address => this.#hasMetadata(address));
    if (edit === null) return null;
    return async () => {
      if (remedy.edit === 'set' && remedy.key === 'disks_lost') judge.agree();
      this.#commit(edit);
    };
  }

  #hasMetadata(address: string): boolean {
    const { before, machines } = this.#at;
    const wasMember = before.members?.frontends.some(row => row['IP'] === address) === true;
    return wasMember && !machines.destroyed.has(`${address}/starrocks-fe`);
  }

  /** The model has neither StarRocks' own tables nor tablets of no table. Only the words of a hint have these statements. */
  #runFromHints(statement: RegExp): Work | null {
    const statements = new Set(this.#lastHints.match(statement));
    const leader = this.#sight.members?.leader;
    if (leader === undefined || statements.size === 0) return null;
    return async () => {
      for (const one of statements) await this.#at.witness.sqlAt(leader)(one);
      await this.#watch(QUIET_MS.usual);
    };
  }

  async #wait(): Promise<void> {
    await this.#watch(QUIET_MS.waiting);
    this.#waitedInVain.add(this.#sight.state);
  }

  async changeAgain(): Promise<void> {
    this.#commit(() => this.#at.repository.changeAgain());
  }

  #commit(edit: () => void): void {
    edit();
    this.#at.cluster.declare(this.#at.repository.clusterOptions);
  }

  async inspect(): Promise<Inspection> {
    const { judge, tables } = this.#at;
    // One answer that comes late must not refute good news.
    await this.#watch(this.#goodNews === undefined ? QUIET_MS.usual : QUIET_MS.waiting);
    if (this.#goodNews !== undefined) judge.judgeGoodNews(this.#goodNews, this.#sight);
    this.#goodNews = undefined;
    // StarRocks repairs tablets by itself, and the model lets minutes pass for that.
    const { trouble, troubleOfNodes } = this.#sight;
    if (trouble !== undefined && troubleOfNodes === undefined && this.#lostTables.size === 0)
      await this.#wait();
    const away = this.addresses('machines').find(address => this.fateOf(address) === 'away');
    const leftToDo = this.#sight.trouble ?? (away && `${away} is away`);
    return { leftToDo, isMetadataLost: false, tables, lostTables: this.lostTables };
  }

  async #watch(quietMs: number): Promise<void> {
    this.#sight = this.#note(
      await this.#at.witness.watch(this.#at.repository.declaration, quietMs),
    );
  }

  #note(sight: Sight): Sight {
    this.#at.judge.judgeClusterIds(sight);
    const voters = sight.members?.frontends.filter(row => row['Role'] !== 'OBSERVER');
    this.#voters = voters?.map(row => row['IP'] ?? '') ?? this.#voters;
    if (!this.#hasRunStep) this.#noteLosses(sight);
    return sight;
  }

  /** StarRocks goes on moving tablets to a BE that runs without its disk. After a run's first step, a loss may be the run's. */
  #noteLosses({ tablets }: Sight): void {
    const { machines, log } = this.#at;
    const isDestroyed = (host: string) => machines.destroyed.has(`${host}/starrocks-be`);
    for (const { table, hosts } of tablets ?? []) {
      if (this.#lostTables.has(table) || hosts.length === 0 || !hosts.every(isDestroyed)) continue;
      this.#lostTables.add(table);
      log.push(`! ${table} has lost a tablet`);
    }
  }

  fateOf(host: string): 'there' | 'away' | 'gone' {
    return this.#at.machines.fateOf(host);
  }

  /** No day in a lab has a release or a setting with which nodes crash. */
  crashesByDefinition(): boolean {
    return false;
  }

  lostMajority(): string[] {
    const gone = this.#voters.filter(host =>
      this.#at.machines.destroyed.has(`${host}/starrocks-fe`),
    );
    return 2 * gone.length < this.#voters.length ? [] : gone;
  }
}

export function wordsOf(command: Command): string[] {
  const { run, host, service, options } = command;
  const needsReason = Object.entries(VERB_DESCRIPTIONS).some(
    ([verb, one]) => verb === run && one.needsReason,
  );
  const all = { hosts: host, service, ...(needsReason && { reason: 'advised' }), ...options };
  const flags = Object.entries(all).flatMap(([name, value]) =>
    value === undefined ? [] : [name && `--${name}`, value].filter(word => word !== ''),
  );
  return [run, ...flags, ...(isLook(command) ? [] : ['--yes']), '--json'];
}

const isAboutLoss = (remedy: Remedy): boolean =>
  isCommand(remedy) && (remedy.run === 'restore' || remedy.options?.['accept-loss'] !== undefined);

const toldIn = ({ problems, waiting = [], diagnoses, findings }: RunReport): Told[] => [
  ...[...problems, ...waiting].map(one =>
    toldOfProblem({ ...one, message: [one.message, ...(one.detail ?? [])].join('\n      ') }),
  ),
  ...diagnoses.map(toldOfDiagnosis),
  ...toldOfFindings(findings),
];
