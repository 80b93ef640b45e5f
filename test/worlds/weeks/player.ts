/** Plays the events of a week with real runs of the program, at a simulated site. */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import type { RunReport } from '#deploy/report/run-report.ts';
import { decodeApproval } from '#deploy/run/inputs/approval.ts';
import type { RunInput } from '#deploy/run/prepare-run.ts';
import { executeRun } from '#deploy/run/run.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { findScheduledWork } from '#deploy/run/windows/scheduled-deploy.ts';
import { cluster, type HostSketch } from '../../unit/planner/plan/worlds.ts';
import { healthySite } from '../words/player.ts';
import { SHAPES } from '../words/scene.ts';
import {
  afterHeartbeats,
  containerOf,
  isRunning,
  type Site,
  withContainer,
  withDeadMachine,
  withMachine,
} from '../words/site.ts';
import { atSite } from '../words/stage.ts';
import { unknownStatements } from '../words/starrocks.ts';
import { type Commit, type TraceEntry, type Truth, WINDOW } from './trace.ts';
import type { Cut, Week, WeekEvent } from './week.ts';
import {
  type Backstage,
  backstage,
  deliverSecrets,
  forgetIncomingSecrets,
  optionsAtSite,
} from './wire.ts';

const [OLD_RELEASE, NEW_RELEASE] = ['4.0.4', '4.0.5'];
const [MINUTE_MS, DAY_MS] = [60_000, 86_400_000];
const NOON_MINUTE = 720;

/** What cluster.yaml says. Each number counts the edits of a setting. */
interface Declared {
  readonly version: string;
  readonly isFreeze: boolean;
  readonly frontends: number;
  readonly backends: readonly number[];
  /** The BEs have a key id among their settings, and its secret in one variable. */
  readonly keys: number;
}

export interface WeekState {
  readonly shape: Week['shape'];
  readonly site: Site;
  readonly secrets: Backstage['secrets'];
  /** The newest first. */
  readonly commits: readonly [Declared, ...Declared[]];
}

const secretOf = ({ keys }: Declared): string => `secret-${keys}`;

function compile(
  shape: Week['shape'],
  { version, isFreeze, frontends, backends, keys }: Declared,
): ClusterJson {
  const sketches = (SHAPES[shape] as readonly HostSketch[]).map((sketch, index) => ({
    ...sketch,
    app: 'x',
    ...(frontends > 0 && { fe_conf: `edit ${frontends}` }),
    ...((backends[index] ?? 0) + keys > 0 && {
      be_conf: `edit ${backends[index]}, key id ${keys}`,
    }),
  }));
  const restart_window = isFreeze ? 'never' : WINDOW.text;
  const compiled = cluster(sketches, {
    version,
    restart_window,
    default_replication_num: sketches.length,
    allow_outage: true,
  });
  const hosts = compiled.hosts.map(host => ({
    ...host,
    be: host.be.map(be => ({ ...be, secrets: { KEY: 'S3_KEY' } })),
  }));
  return { ...compiled, hosts };
}

export function commitOf({ site: { desired }, commits: [declared] }: WeekState): Commit {
  const definitions = desired.hosts.flatMap(({ address, fe, be }) => [
    ...(fe === null ? [] : [[`${address}/${fe.name}`, { digest: fe.digest, secret: '' }]]),
    ...be.map(({ name, digest }) => [`${address}/${name}`, { digest, secret: secretOf(declared) }]),
  ]);
  return { isFreeze: declared.isFreeze, definitions: Object.fromEntries(definitions) };
}

export async function beginWeek(shape: Week['shape']): Promise<WeekState> {
  const first: Declared = {
    version: OLD_RELEASE,
    isFreeze: false,
    frontends: 0,
    backends: [0, 0, 0],
    keys: 0,
  };
  const site = {
    ...(await healthySite({ shape, tables: 'alike' })),
    desired: compile(shape, first),
  };
  const secrets = site.nodes
    .filter(({ kind }) => kind === 'be')
    .map(({ key }) => [key, `KEY=${secretOf(first)}\n`]);
  return { shape, site, secrets: Object.fromEntries(secrets), commits: [first] };
}

function edited(
  { commits, site }: WeekState,
  { edit, at }: Extract<WeekEvent, { kind: 'commit' }>,
): Declared {
  const [last, before = last] = commits;
  const count = commits.length;
  const edits = {
    'all BEs': { backends: last.backends.map(() => count) },
    'one BE': { backends: last.backends.with(at % site.desired.hosts.length, count) },
    'all FEs': { frontends: count },
    keys: { keys: count },
    upgrade: { version: NEW_RELEASE },
    // Nobody puts a replaced secret back.
    revert: { ...before, keys: last.keys },
    freeze: { isFreeze: true },
    thaw: { isFreeze: false },
  };
  return { ...last, ...edits[edit] };
}

function truthOf({ site, secrets }: Pick<WeekState, 'site' | 'secrets'>): Truth {
  const nodes = site.nodes.map(node => {
    const container = containerOf(site, node);
    const truth = {
      host: node.host,
      digest: container?.digest ?? '',
      secret: /^KEY=(.*)/m.exec(secrets[node.key] ?? '')?.[1] ?? '',
      release: container?.image.replace(/.*:/, '') ?? null,
      lastRelease: site.heartbeats[node.key]?.release ?? '',
      isRunning: isRunning(site, node),
      isMachineDead: site.deadHosts.includes(node.host),
    };
    return [node.key, truth];
  });
  return { nodes: Object.fromEntries(nodes), hasLeader: site.leader !== null };
}

/** Lets some minutes pass, or more, until the clock shows this minute of a day. */
function atMinute(site: Site, minute: number): Site {
  const settled = afterHeartbeats(site, 2 * MINUTE_MS);
  return afterHeartbeats(
    settled,
    (minute * MINUTE_MS - (settled.nowMs % DAY_MS) + DAY_MS) % DAY_MS,
  );
}

function duringDay(site: Site): Site {
  const minute = (site.nowMs % DAY_MS) / MINUTE_MS;
  return minute >= NOON_MINUTE && minute < NOON_MINUTE + 300
    ? atMinute(site, minute + 20)
    : atMinute(site, NOON_MINUTE);
}

interface Played extends Pick<TraceEntry, 'touches' | 'end' | 'hasBegun'> {
  readonly state: WeekState;
  readonly report: RunReport | null;
}

const withoutLocks = (site: Site): Site =>
  Object.keys(site.machines).reduce(
    (free, host) => withMachine(free, host, machine => ({ ...machine, lock: null })),
    site,
  );

/** Runs a command, unless `prepare` finds nothing to do. */
async function play(
  state: WeekState,
  cut: Cut,
  prepare: () => Promise<Partial<RunOptions> | null>,
): Promise<Played> {
  Object.assign(backstage, {
    secrets: state.secrets,
    variables: { S3_KEY: secretOf(state.commits[0]) },
    touches: [],
  });
  forgetIncomingSecrets();

  const cancel = new AbortController();
  let last = state.site;
  let stateCount = 0;
  let killed: (Backstage & { site: Site }) | undefined;
  const onChange = (site: Site): void => {
    const startOf = (at: Site, key: string) =>
      site.nodes.flatMap(node =>
        node.key === key && isRunning(at, node) ? containerOf(at, node)?.started_at : [],
      )[0];
    deliverSecrets(
      key => startOf(site, key) !== undefined && startOf(site, key) !== startOf(last, key),
    );
    last = site;

    if (stateCount++ !== cut?.at) return;
    if (cut.by === 'kill') killed = { ...backstage, site: withoutLocks(site) };
    cancel.abort();
  };

  const run = async (): Promise<RunReport | null> => {
    const options = await prepare();
    return (
      options &&
      executeRun(optionsAtSite({ ...options, signal: cancel.signal }), async () => ({
        advice: [],
        findings: [],
      }))
    );
  };
  const { result, site: siteAtEnd } = await atSite(state.site, run, onChange);
  const unknown = unknownStatements.splice(0);
  if (unknown.length > 0)
    throw new Error(`teach starrocks.ts these statements: ${[...new Set(unknown)].join('; ')}`);

  const { site, secrets, touches } = killed ?? { ...backstage, site: siteAtEnd };
  const hasFailed = result?.outcome === 'failed' || result?.outcome === 'refused';
  const end = cancel.signal.aborted
    ? 'cut'
    : result === null
      ? 'idle'
      : hasFailed
        ? 'failed'
        : 'finished';
  return {
    state: { ...state, site, secrets },
    touches,
    end,
    hasBegun: stateCount > 0,
    report: killed ? null : result,
  };
}

async function scheduledOptions(): Promise<Partial<RunOptions> | null> {
  // Without a majority of the FE machines, the search for work fails, and no run begins.
  const work = await findScheduledWork({} as RunInput, {}).catch(error => {
    if (error?.problem?.code !== 'E_NO_MAJORITY') throw error;
  });
  if (work?.kind !== 'deploy') return null;
  return { approval: decodeApproval(work.input.encodedApproval), windowUse: 'only-waiting' };
}

function withTrouble(site: Site, kind: WeekEvent['kind'], address: string): Site {
  const nodes = site.nodes.filter(({ host }) => host === address);
  if (kind === 'machine-dies')
    return site.deadHosts.includes(address) ? site : withDeadMachine(site, address);
  if (kind === 'be-crashes') {
    const backends = nodes.filter(node => node.kind === 'be' && isRunning(site, node));
    return backends.reduce((after, node) => withContainer(after, node, { state: 'exited' }), site);
  }

  const returning = site.nodes.filter(({ host }) => site.deadHosts.includes(host));
  const started_at = new Date(site.nowMs).toISOString();
  return returning.reduce((after, node) => withContainer(after, node, { started_at }), {
    ...site,
    deadHosts: [],
  } as Site);
}

export async function playEvent(
  start: WeekState,
  event: WeekEvent,
  screens: 'with screens' | 'quiet' = 'quiet',
): Promise<{ readonly state: WeekState; readonly entry: TraceEntry }> {
  const { hosts } = start.site.desired;
  const place = 'host' in event ? event.host : 'at' in event ? event.at : null;
  const address = place === null ? null : (hosts[place % hosts.length]?.address ?? null);
  const at = (site: Site): WeekState => ({ ...start, site });
  const day = at(duringDay(start.site));
  const idle = (state: WeekState): Played => ({
    state,
    touches: [],
    end: 'idle',
    hasBegun: false,
    report: null,
  });

  let before = day;
  let status: RunReport | null = null;
  let played: Played;
  const request = {
    hosts: address === null ? null : new Set([address]),
    service: null,
    intent: 'converge',
  } as const;

  switch (event.kind) {
    case 'commit': {
      const declared = edited(start, event);
      const site = { ...day.site, desired: compile(start.shape, declared) };
      played = idle({ ...day, site, commits: [declared, ...start.commits] });
      break;
    }
    case 'deploy':
      if (event.when === 'night') before = at(atMinute(start.site, WINDOW.opensAtMinute + 30));
      played = await play(before, event.cut, async () => ({
        request,
        ...(event.when === 'urgent' && { windowUse: 'ignore' }),
      }));
      break;
    case 'restart':
    case 'stop':
    case 'start': {
      const service = address === null ? null : 'starrocks-be';
      const options = {
        mode: event.kind,
        reason: 'by hand',
        request: { ...request, service, intent: event.kind },
      } as const;
      played = await play(day, event.cut, async () => options);
      break;
    }
    case 'night':
      status = (await play(day, null, async () => ({ mode: 'status' }))).report;
      before = at(atMinute(day.site, WINDOW.opensAtMinute + event.lateMinutes));
      played = await play(before, event.cut, scheduledOptions);
      break;
    default:
      played = idle(at(withTrouble(day.site, event.kind, address ?? '')));
  }

  const { state, report, ...run } = played;
  const reports = screens === 'quiet' ? [] : [status, report].filter(one => one !== null);
  const entry: TraceEntry = {
    event,
    commit: commitOf(state),
    address,
    before: truthOf(before),
    after: truthOf(state),
    ...run,
    announced: status?.waiting ?? [],
    screen: reports.map(one => renderRunAsPlainText(one, 'never')).join('\n'),
  };
  return { state, entry };
}
