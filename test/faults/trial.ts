import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import type { Sandbox } from '../sandbox/sandbox.ts';
import type { Kill } from './cutter.ts';
import { differences } from './differences.ts';
import { Observer } from './observer.ts';
import { type Cut, type Position, positionText } from './position.ts';
import { type Node, takeSample } from './sample.ts';
import type { Change } from './scenarios.ts';
import type { Stage } from './stage.ts';

/** The result of one change whose runs were killed, once or more often. */
export interface Trial {
  readonly kills: readonly Kill[];
  /** Operations of the runs, in order. If nobody killed the first run, these are all operations of the change. */
  readonly met: readonly Position[];
  readonly failures: readonly string[];
  /** Looks of the observer. */
  readonly samples: number;
  readonly seconds: number;
}

/** Called for every operation of every run, with the kills of the runs before it; null lets the operation pass. */
export type Decide = (position: Position, kills: readonly Kill[]) => Cut | null;

/** After this many runs, a change counts as one that never ends. */
const MOST_RUNS = 100;

/**
 * Deploys a change and kills its runs as `decide` says, until a run ends by itself. Then checks whether everything is
 * as declared, what the observer saw, and whether the last report is complete.
 */
export async function tryChange(stage: Stage, change: Change, decide: Decide): Promise<Trial> {
  const began = performance.now();
  await change.prepare(stage.sandbox);
  const declared = stage.declare(change);
  const observer = new Observer(() => takeSample(stage.sandbox), allowed(stage, change, declared));
  const kills: Kill[] = [];
  const met: Position[] = [];
  const failures: string[] = [];
  for (let runs = 1; ; runs += 1) {
    stage.cutter.arm(position => decide(position, kills));
    const before = await takeSample(stage.sandbox);
    const report = await stage.project.run('deploy');
    met.push(...stage.cutter.met);
    const { killed } = stage.cutter;
    stage.mend();
    if (killed !== null) kills.push(killed);
    // Wait for what the run had begun on other machines, or it would count as work of the next run.
    if (killed !== null && killed.cut !== 'during') await atRest(stage.sandbox);
    if (killed !== null && runs < MOST_RUNS) continue;
    if (killed === null)
      failures.push(
        ...told(
          report,
          stage.cutter.met,
          kills,
          before.nodes,
          (await takeSample(stage.sandbox)).nodes,
        ),
      );
    if (report.outcome === 'draining' && runs < MOST_RUNS) continue;
    break;
  }
  const left = await differences(stage.sandbox, declared);
  failures.push(...left.map(what => `not converged: ${what}`));
  failures.push(...(await observer.end()));
  return {
    kills,
    met,
    failures,
    samples: observer.samples,
    seconds: (performance.now() - began) / 1000,
  };
}

/** Waits until no command of a dead run holds the lock of a machine. */
async function atRest({ hosts }: Sandbox): Promise<void> {
  const locks = hosts.map(host => join(host.deployDir, '.lock')).filter(existsSync);
  await Promise.all(locks.map(lock => promisify(execFile)('flock', ['-w', '120', lock, 'true'])));
}

function allowed(stage: Stage, change: Change, declared: ClusterJson) {
  const addresses = stage.sandbox.hosts.map(host => host.address);
  return {
    replication: declared.default_replication_num,
    location: (address: string) =>
      declared.hosts.find(host => host.address === address)?.location ?? null,
    touches: (node: string) => {
      const [address = '', service = ''] = node.split(' ');
      return change.touches(addresses.indexOf(address), service);
    },
  };
}

/** A run does these for itself; a report need not mention them. */
const ITS_OWN: ReadonlySet<string> = new Set(['lock', 'record']);

/** Checks the report of a run that nobody killed: it must name everything that the run did, and nothing else. */
function told(
  report: RunReport,
  done: readonly Position[],
  kills: readonly Kill[],
  before: readonly Node[],
  after: readonly Node[],
): string[] {
  const wrong = [
    ...report.problems.map(
      problem => `the last report has a problem: ${problem.code} ${problem.message}`,
    ),
    ...report.findings
      .filter(finding => finding.severity === 'error')
      .map(finding => `the last report finds: ${JSON.stringify(finding)}`),
  ];
  if (wrong.length > 0) return wrong;
  const did = done.filter(({ kind }) => !ITS_OWN.has(kind)).map(positionText);
  if (did.length > 0 && (report.steps.length === 0 || report.outcome === 'unchanged'))
    return [
      `the last report is ${report.outcome} and tells nothing, and it did: ${did.join('; ')}`,
    ];
  // Operations of the killed run may still end while the next run already observes.
  if (kills.at(-1)?.cut === 'during') return [];
  const started = after.filter(node => !before.some(one => one.start === node.start));
  const named = (node: Node) =>
    report.steps.some(step => step.host === node.address && step.service === node.service);
  return [
    ...started
      .filter(node => !named(node))
      .map(
        node => `the last report does not tell that it started ${node.service} on ${node.address}`,
      ),
    ...report.steps
      .filter(step => step.reason === '')
      .map(step => `the last report gives no reason for: ${step.title}`),
  ];
}
