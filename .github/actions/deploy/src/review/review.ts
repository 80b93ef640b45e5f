import { hostFolder } from '#compiler/contract/address.ts';
import { plural } from '#compiler/diagnostics/counted.ts';
import { DIGESTS_FILE, parseDigestsFile } from '#compiler/emit/kept-digests.ts';
import type { Problem } from '../error.ts';
import { type WaveImpact, waveImpacts } from '../plan/impact.ts';
import { makePlan } from '../plan/plan.ts';
import { planTimeline, type TimelineBar } from '../plan/timeline.ts';
import { describeDefinitionChanges } from '../world/changed-definitions.ts';
import { findLiveChanges } from '../world/live-changes.ts';
import { findMemoryChanges, memoryLimitInEnv } from '../world/memory-changes.ts';
import { type ExpectedRowChanges, expectedRowChanges } from '../world/row-contract.ts';
import { FULL_DEPLOY } from '../world/situation.ts';
import type { Step } from '../world/step.ts';
import type { World } from '../world/world.ts';
import { confChangesByFile, type FileChange, fileChanges } from './file-changes.ts';
import { describeLeavingHosts, planHeadline, rolloutDangers } from './headline.ts';
import { type HostRow, hostRows } from './host-rows.ts';
import { describeChangesAtNextRestart } from './next-restart.ts';
import { booleanSpellingWarnings } from './read-differently.ts';
import { type DeploySettingChange, deploySettingChanges } from './setting-changes.ts';
import type { BaseAndHead } from './sides.ts';
import { assumedWorld } from './world-of.ts';

export interface ReviewedWave {
  readonly title: string;
  readonly steps: readonly Omit<Step, 'gates'>[];
  readonly impact: WaveImpact | null;
}

/** Everything that a pull request would do if the machines match its base. */
export interface Review {
  readonly cluster: string;
  readonly headline: string;
  /** The change touches no machine, no setting of the deploy and no trusted host key. */
  readonly nothing: boolean;
  readonly hosts: readonly HostRow[];
  readonly waves: readonly ReviewedWave[];
  readonly rows: ExpectedRowChanges;
  /** The expected time of each step. */
  readonly timeline: readonly TimelineBar[];
  /** One sentence each. */
  readonly dangers: readonly string[];
  /** Reasons why no deploy can do this, or all of it. */
  readonly problems: readonly Problem[];
  /** Changes that a deploy leaves for later, each with what would allow it. */
  readonly waiting: readonly Problem[];
  readonly settings: readonly DeploySettingChange[];
  readonly changes: readonly FileChange[];
  readonly digest: string;
}

/**
 * Reviews a change without looking at any machine.
 * @param trust one sentence for each change of the trusted host keys
 */
export function reviewChange(sides: BaseAndHead, trust: readonly string[] = []): Review {
  const { base, head, baseFiles, headFiles } = sides;
  const world = withSettings(assumedWorld(base, head), sides);
  const plan = makePlan(head, world, FULL_DEPLOY);
  // In a healthy cluster, a postponed change stays postponed, so it counts as a problem. The exceptions: a person may
  // allow an outage, and another FE may become the leader.
  const never = plan.waiting.filter(({ code }) => code !== 'E_OUTAGE' && code !== 'E_LEADER');
  const problems = [...plan.problems, ...never];
  const waiting = plan.waiting.filter(one => !never.includes(one));
  const impact = waveImpacts(head, plan);
  const waves = plan.waves.map(({ title, steps }, at) => ({ title, steps, impact: impact[at] ?? null }));
  const steps = waves.flatMap(wave => wave.steps);
  const hosts = hostRows(base, head, steps);
  const changes = fileChanges(baseFiles, headFiles);
  const settings = deploySettingChanges(base, head);
  const left = problems.length + waiting.length;
  const later = describeChangesAtNextRestart(sides);
  const idle = waves.length === 0 && left === 0 && hosts.every(host => host.change !== 'gone');
  return {
    // The old name finds the existing comment of a pull request that renames the cluster.
    cluster: base?.cluster ?? head.cluster,
    headline:
      problems.length > 0
        ? refused(problems)
        : [
            planHeadline(base, head, hosts, steps, { settings: settings.length, trust: trust.length }),
            ...(later === '' ? [] : [later]),
            ...(waiting.length === 0 ? [] : [`leaves ${plural(waiting.length, 'change')} for later`]),
          ].join('; '),
    nothing: idle && settings.length === 0 && trust.length === 0,
    hosts,
    waves,
    rows: expectedRowChanges(world, plan.end),
    timeline: planTimeline(plan.waves),
    dangers: [
      ...trust,
      ...booleanSpellingWarnings(sides),
      ...settings.flatMap(setting => setting.danger ?? []),
      ...dangers(waves, hosts),
      ...rolloutDangers(head, world, waves),
    ],
    problems,
    waiting,
    settings,
    changes,
    digest: plan.digest,
  };
}

function withSettings(world: World, { head, baseFiles, headFiles }: BaseAndHead): World {
  const from = (files: BaseAndHead['headFiles']) => (address: string, path: string) =>
    files.get(`${hostFolder(address)}/${path}`);
  const texts = {
    wanted: from(headFiles),
    now: from(baseFiles),
    known: parseDigestsFile(headFiles.get(DIGESTS_FILE) ?? ''),
  };
  return {
    ...world,
    changed_settings: confChangesByFile(baseFiles, headFiles),
    changed_definitions: describeDefinitionChanges(head.hosts, texts),
    live_changes: findLiveChanges(head, texts, world),
    memory_changes: findMemoryChanges(
      head,
      { ...texts, limitNow: (address, service) => memoryLimitInEnv(texts.now(address, '.env'), service) },
      world,
    ),
  };
}

const refused = ([first, ...others]: readonly Problem[]): string =>
  `would be refused: ${first?.message.replace(/\.$/, '')}${others.length === 0 ? '' : `, and ${others.length} more`}`;

function dangers(waves: readonly ReviewedWave[], hosts: readonly HostRow[]): string[] {
  const steps = waves.flatMap(wave => wave.steps);
  const away = new Set(hosts.filter(host => host.change === 'gone').map(host => host.address));
  const drained = steps.filter(step => step.action === 'drain' && step.host !== null && !away.has(step.host));
  const drains =
    drained.length === 0
      ? []
      : [
          `${drained.map(step => `${step.service} on ${step.host}`).join(', ')} will be taken out once their tablets are on other BEs, which may take days.`,
        ];
  return [...describeLeavingHosts(hosts), ...drains];
}
