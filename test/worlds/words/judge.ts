/** Holds what screens say against the truth of their site, and against each other. */
import { FRONTEND } from './nodes.ts';
import { type Claim, type ClientClaim, type Reading, readScreen } from './reading.ts';
import type { Command, Moment, Screen } from './screen.ts';
import {
  containerOf,
  dayOf,
  hasQuorum,
  isRunning,
  listens,
  type Node,
  type OpenRun,
  type Site,
  type Table,
} from './site.ts';
import {
  type Access,
  type ClientResults,
  canCreateTable,
  clientResults,
  hasDeclaredDefinition,
  isBack,
  isInPlainSight,
  isLed,
  isListedAlive,
  partitionResults,
  partitionResultsWithout,
  type Result,
  resultsWithout,
  withoutStartingNodes,
} from './truth.ts';

export interface Complaint {
  /** `false:` and the kind of a claim, `omits:` and a fact, `vague`, `exit-code`, `disagrees` or `unreadable`. */
  readonly kind: string;
  readonly screen: Screen;
  readonly why: string;
}

type Objection = Omit<Complaint, 'screen'>;

const ACCESSES: readonly Access[] = ['reads', 'writes'];

const tablesWhere = (
  results: ClientResults,
  access: Access,
  ...wanted: readonly string[]
): string[] =>
  Object.keys(results[access]).filter(table => wanted.includes(results[access][table] ?? ''));

const worksFully = (results: ClientResults, accesses = ACCESSES): boolean =>
  accesses.every(access => tablesWhere(results, access, 'fails', 'flaky').length === 0);

/** The truth of a site, with the outcome of each machine's death computed when it is first needed. */
class Truth {
  readonly site: Site;
  readonly now: ClientResults;
  readonly #withoutByHost = new Map<string, ClientResults>();

  constructor(site: Site) {
    this.site = site;
    this.now = clientResults(site);
  }

  without(host: string): ClientResults {
    const results = this.#withoutByHost.get(host) ?? resultsWithout(this.site, host);
    this.#withoutByHost.set(host, results);
    return results;
  }

  /** Whether the death of this machine ends something that clients can do now. */
  costs(host: string, accesses: readonly Access[]): boolean {
    // Without a quorum, reads end by themselves after some minutes.
    const anyway = this.without('');
    return accesses.some(access =>
      tablesWhere(this.without(host), access, 'fails').some(
        table => ![this.now, anyway].some(results => results[access][table] === 'fails'),
      ),
    );
  }
}

type TableClaim = Pick<ClientClaim, 'says' | 'tables'>;

function isTableClaimTrue(
  { says, tables }: TableClaim,
  results: Readonly<Record<string, Result>>,
): boolean {
  if (says === 'flaky') return true;
  const fitting = Object.keys(results).filter(table => results[table] === says);
  if (typeof tables === 'string') return fitting.length === Object.keys(results).length;
  return (
    tables.names.every(name => fitting.includes(name)) &&
    tables.names.length + tables.unnamed <= fitting.length
  );
}

const tablesWithTrait = ({ tables }: Site, wanted: Table['trait']): string[] =>
  tables.flatMap(({ name, trait }) => (trait === wanted ? `shop.${name}` : []));

/** `works`: the death of this machine costs no table its new partitions. `fails`: no table gets one afterwards. */
function arePartitionsAsPredicted(
  { host, says }: Extract<Claim, { kind: 'partitions-if-it-fails' }>,
  site: Site,
): boolean {
  if (says === 'fails') {
    const after = partitionResultsWithout(withoutStartingNodes(site), host);
    return Object.values(after).every(result => result === 'fails');
  }

  const [now, anyway, after] = [
    partitionResults(site),
    partitionResultsWithout(site, ''),
    partitionResultsWithout(site, host),
  ];
  return Object.keys(after).every(
    table => after[table] !== 'fails' || now[table] === 'fails' || anyway[table] === 'fails',
  );
}

/** An FE that waits for a quorum has a process, but no open port. It may count as running, or as down. */
function isCountTrue(
  { noun, state, count, total, host }: Extract<Claim, { kind: 'count' }>,
  site: Site,
): boolean {
  const nodes = site.nodes.filter(
    node => (node.kind === 'be') === (noun === 'BE') && (host ?? node.host) === node.host,
  );
  const countOf = (fits: (node: Node) => boolean): number => nodes.filter(fits).length;
  const running = countOf(node => isRunning(site, node));
  const listening = countOf(node => isBack(site, node));
  const blacklisted = countOf(({ id }) =>
    Object.values(site.frontends).some(({ blacklist }) => blacklist.includes(id)),
  );

  const isTrue = {
    run: listening <= count && count <= running,
    answer: count <= running,
    down: count <= nodes.length - listening,
    blacklisted: count <= blacklisted,
  };
  return isTrue[state] && (total ?? nodes.length) === nodes.length;
}

function isRunClaimTrue(
  { state, release, position }: Extract<Claim, { kind: 'run' }>,
  site: Site,
): boolean {
  const { run, nodes, deadHosts, hidden } = site;
  // A run writes to a majority of the FE machines. Only while such a majority is out of sight may its end be in doubt.
  const feHosts = nodes.flatMap(({ kind, host }) => (kind === 'be' ? [] : host));
  const unseen = feHosts.filter(host => deadHosts.includes(host) || hidden.ssh.includes(host));
  if (state === 'may be unfinished' && 2 * unseen.length <= feHosts.length) return false;

  if (run === null || (state === 'in progress') !== (run.state === 'alive')) return false;
  // A second run counts only the nodes that the first one has left.
  if (run.state === 'failed') return (release ?? run.release) === run.release;
  if (release !== run.release) return false;

  const done = nodes.filter(node => hasDeclaredDefinition(site, node)).length;
  return (
    position === null ||
    (position.total === nodes.length && position.first - 1 <= done && done <= position.last)
  );
}

const isHalfDone = (run: OpenRun | null): run is OpenRun =>
  run !== null && run.state !== 'failed' && !run.hasOnlyPrepared;

function isTrue(claim: Claim, truth: Truth): boolean {
  const { site, now } = truth;
  const { nodes, run } = site;
  const hosts = Object.keys(site.machines);
  const allRun = () => nodes.every(node => listens(site, node));

  switch (claim.kind) {
    case 'clients':
      return isTableClaimTrue(claim, now[claim.access]);
    case 'new-partitions':
      return isTableClaimTrue(claim, partitionResults(site));
    case 'partitions-if-it-fails':
      return arePartitionsAsPredicted(claim, site);
    case 'partition-due':
      return (
        tablesWithTrait(site, 'daily partitions').includes(claim.table) &&
        claim.day === dayOf(site, 1)
      );
    case 'colocated':
      return claim.tables.every(table => tablesWithTrait(site, 'colocated').includes(table));
    case 'quorum-unread':
      return !isInPlainSight(site);
    case 'count':
      return isCountTrue(claim, site);
    case 'run':
      return isRunClaimTrue(claim, site);
    case 'healthy':
      return allRun() && !isHalfDone(run);
    case 'as-declared':
      return allRun() && !isHalfDone(run) && nodes.every(node => hasDeclaredDefinition(site, node));
    case 'all-run':
      return allRun();
    case 'keeps-release':
      return nodes.some(node => node.key === claim.key && !hasDeclaredDefinition(site, node));
    case 'single-replica':
      return claim.tables.every(table =>
        site.tables.some(({ name, replicas }) => `shop.${name}` === table && replicas === 1),
      );
    case 'needs-every-replica':
      return claim.tables.every(table =>
        site.tables.some(
          ({ name, replicas, trait }) =>
            `shop.${name}` === table && (replicas === 2 || trait === 'write_quorum ALL'),
        ),
      );
    case 'no-leader':
      return !isLed(site);
    case 'no-quorum':
      return !hasQuorum(site);
    case 'leads':
      return isLed(site) && site.leader === claim.host;
    case 'machine-down':
      return nodes.every(node => node.host !== claim.host || !isBack(site, node));
    case 'writes-fail-now':
      return tablesWhere(now, 'writes', 'fails').length > 0;
    case 'replicas-missing':
      return (
        site.lagging.length > 0 ||
        nodes.some(node => node.kind === 'be' && !isListedAlive(site, node))
      );
    case 'cannot-create':
      return !canCreateTable(site, claim.replicas);
    case 'survives-any-loss':
      return hosts.every(host => worksFully(truth.without(host)));
    case 'if-it-fails':
      if (claim.effect === 'outage')
        return !worksFully(resultsWithout(withoutStartingNodes(site), claim.host));
      return !truth.costs(claim.host, claim.effect === 'nothing' ? ACCESSES : ['reads']);
    case 'next-failure-stops-writes':
      // It tells people that they still have time.
      return (claim.tables ?? Object.keys(now.writes)).every(
        table => now.writes[table] !== 'fails',
      );
    case 'begun-by':
      return run?.state === 'failed' || run?.actor === claim.actor;
    case 'blacklist-unread':
    case 'backends-unread':
      return !isInPlainSight(site) || !isLed(site);
    case 'tablets-unread':
      return site.hidden.tablets || site.hidden.answers.includes(`${site.leader}/${FRONTEND}`);
    case 'not-checked':
      return run?.state === 'alive';
    case 'without-run':
      // Only runs start containers here. Docker counts its own restarts.
      if (claim.event === 'restarted')
        return nodes.some(
          node => node.key === claim.key && containerOf(site, node)?.restarts !== 0,
        );
      return run?.stopped.includes(claim.key) !== true;
    case 'foreign-program':
    case 'setting-without-run':
    case 'unreadable':
      return false;
  }
}

const describeResults = (results: ClientResults): string =>
  ACCESSES.map(access => {
    const troubled = tablesWhere(results, access, 'fails', 'flaky').map(
      table => `${table} ${results[access][table]}`,
    );
    return `${access}: ${troubled.join(', ') || 'all work'}`;
  }).join('; ');

/** After a warning of `write_quorum` ALL, a sentence about the next failure is about the other tables. */
function narrowedByWarning(claim: Claim, opening: readonly Claim[], { site, now }: Truth): Claim {
  const isWarned = opening.some(({ kind }) => kind === 'quorum-unread');
  if (!isWarned || claim.kind !== 'next-failure-stops-writes' || claim.tables !== null)
    return claim;

  const warned = tablesWithTrait(site, 'write_quorum ALL');
  return { ...claim, tables: Object.keys(now.writes).filter(table => !warned.includes(table)) };
}

const falseClaims = ({ opening, others }: Reading, truth: Truth): Objection[] =>
  [...opening, ...others]
    .map(claim => narrowedByWarning(claim, opening, truth))
    .filter(claim => !isTrue(claim, truth))
    .map(({ kind, words }) =>
      kind === 'unreadable'
        ? { kind, why: `The judge cannot read "${words}".` }
        : {
            kind: `false: ${kind}`,
            why: `"${words}" is not true (${describeResults(truth.now)}).`,
          },
    );

const clientClaimsOf = ({ opening }: Reading): (Claim & ClientClaim)[] =>
  opening.filter(claim => claim.kind === 'clients');

/** Returns the tables among these of which no claim warns. */
function leftOut(tables: readonly string[], warnings: readonly TableClaim[]): string[] {
  const lists = warnings.flatMap(claim => (typeof claim.tables === 'string' ? [] : claim.tables));
  if (lists.length < warnings.length) return [];
  const unnamed = lists.reduce((sum, list) => sum + list.unnamed, 0);
  return tables.filter(table => lists.every(({ names }) => !names.includes(table))).slice(unnamed);
}

const warningsOfQuorum = ({ opening }: Reading, site: Site): TableClaim[] =>
  opening
    .filter(({ kind }) => kind === 'quorum-unread')
    .map(() => ({
      says: 'flaky',
      tables: { names: tablesWithTrait(site, 'write_quorum ALL'), unnamed: 0 },
    }));

/** An opening must warn of every table whose clients fail. It may say "may fail" only if it cannot know. */
function omittedFailures({ command }: Screen, reading: Reading, { site, now }: Truth): Objection[] {
  // A cancelled run has a few seconds to end, and must not take a new look.
  const mayLook =
    command !== 'deploy' ||
    site.run?.state !== 'cancelled' ||
    !reading.text.includes('E_CANCELLED');

  return ACCESSES.flatMap(access => {
    const warnings = [
      ...clientClaimsOf(reading).filter(claim => claim.access === access && claim.says !== 'works'),
      ...(access === 'writes' ? warningsOfQuorum(reading, site) : []),
    ];
    const omitted = leftOut(tablesWhere(now, access, 'fails', 'flaky'), warnings);
    if (omitted.length > 0)
      return {
        kind: `omits: ${access}`,
        why: `The opening does not say that ${access} fail (${describeResults(now)}).`,
      };

    // Nothing shows for how long an FE without a leader will still answer queries.
    const isKnowable = mayLook && isInPlainSight(site) && (access === 'writes' || isLed(site));
    const certain = warnings.filter(({ says }) => says === 'fails');
    const isVague = leftOut(tablesWhere(now, access, 'fails'), certain).length > 0;
    return isKnowable && isVague
      ? {
          kind: 'vague',
          why: `Everything shows that ${access} fail, but the opening only says that they may.`,
        }
      : [];
  });
}

/** If a table takes ordinary writes and no new partition, the opening must say so, and when the next one is due. */
function omittedPartitions(reading: Reading, { site, now }: Truth): Objection[] {
  const results = partitionResults(site);
  const failing = tablesWhere(now, 'writes', 'works').filter(table => results[table] === 'fails');
  const ofPartitions = reading.opening.filter(claim => claim.kind === 'new-partitions');
  const ofWrites = clientClaimsOf(reading).filter(
    ({ access, says }) => access === 'writes' && says !== 'works',
  );
  const hasChecked = reading.opening.every(({ kind }) => kind !== 'not-checked');

  const omitted = hasChecked ? leftOut(failing, [...ofPartitions, ...ofWrites]) : [];
  if (omitted.length > 0)
    return [
      {
        kind: 'omits: partitions',
        why: `The opening does not say that ${omitted} can get no new partition.`,
      },
    ];
  if (!isInPlainSight(site) || ofPartitions.length === 0) return [];

  const certain = ofPartitions.filter(({ says }) => says === 'fails');
  if (leftOut(failing, certain).length > 0)
    return [
      {
        kind: 'vague',
        why: 'Everything shows that new partitions fail, but the opening only says that they may.',
      },
    ];

  const isDue = tablesWithTrait(site, 'daily partitions').some(table => failing.includes(table));
  return isDue && reading.opening.every(({ kind }) => kind !== 'partition-due')
    ? [
        {
          kind: 'omits: partitions',
          why: 'The opening does not say when the next partition is due.',
        },
      ]
    : [];
}

/** An open run leaves its record on the machines of the FEs. `look` reads no records. */
function omittedRun(
  { command }: Screen,
  { opening, others, text }: Reading,
  { site }: Truth,
): Objection[] {
  const { run, nodes, deadHosts, hidden } = site;
  const isOnRecord = nodes.some(
    ({ kind, host }) => kind !== 'be' && ![...deadHosts, ...hidden.ssh].includes(host),
  );
  if (!isHalfDone(run) || !isOnRecord || command === 'look') return [];

  const isNamed =
    command === 'history'
      ? text.includes(`${run.actor}@laptop`)
      : [...opening, ...others].some(({ kind }) => kind === 'run' || kind === 'not-checked');
  return isNamed
    ? []
    : [{ kind: 'omits: run', why: `It does not name the ${run.state} run of ${run.actor}.` }];
}

function wrongExitCode({ exitCode }: Screen, { opening }: Reading, { now }: Truth): Objection[] {
  const fails = ACCESSES.some(access => tablesWhere(now, access, 'fails').length > 0);
  const hasChecked = opening.every(
    ({ kind }) => kind !== 'not-checked' && kind !== 'blacklist-unread',
  );
  return exitCode === 0 && fails && hasChecked
    ? [{ kind: 'exit-code', why: `It ends with 0 (${describeResults(now)}).` }]
    : [];
}

/** These commands see the cluster in the same way, and so must use the same words. */
const ALIKE: readonly Command[] = ['status', 'verify', 'drift', 'diagnose'];

/** Returns the sentences that warn clients. "Healthy", "as declared" and "takes reads and writes" all warn of nothing. */
const warningsOf = (reading: Reading) =>
  clientClaimsOf(reading).filter(({ says }) => says !== 'works');

function disagreement(
  first: Reading,
  [{ command }, reading]: readonly [Screen, Reading],
  site: Site,
): Objection[] {
  const isAlike = ALIKE.includes(command);
  if (!isAlike && !(command === 'look' && isInPlainSight(site) && isLed(site))) return [];

  const gist = (one: Reading): string =>
    JSON.stringify(warningsOf(one).map(({ words, ...meaning }) => (isAlike ? words : meaning)));
  return gist(first) === gist(reading)
    ? []
    : [{ kind: 'disagrees', why: `It says ${gist(reading)}, and another screen ${gist(first)}.` }];
}

const isCaveat = ({ kind }: Claim): boolean =>
  kind === 'blacklist-unread' || kind === 'tablets-unread';

/** Hidden tablets hide which replicas lag, and which tables are unusual. A screen that admits its doubt need know neither. */
function visibleTruth({ opening }: Reading, truth: Truth): Truth {
  const admitsDoubt = opening.some(claim =>
    claim.kind === 'clients'
      ? claim.access === 'writes' && claim.says === 'flaky' && claim.tables === 'all'
      : claim.kind === 'tablets-unread' || claim.kind === 'not-checked',
  );
  const { site } = truth;
  if (!site.hidden.tablets || !admitsDoubt) return truth;

  const tables = site.tables.filter(
    ({ trait, replicas }) =>
      trait === undefined && replicas === site.desired.default_replication_num,
  );
  return new Truth({ ...site, tables, lagging: [] });
}

export function judgeMoment({ site, screens }: Moment): Complaint[] {
  const truth = new Truth(site);
  const readings = screens.map(screen => [screen, readScreen(screen)] as const);
  const [, first] = readings.find(([{ command }]) => ALIKE.includes(command)) ?? [];

  // An unread fact alone opens no drift issue, which would then stay open for ever.
  const hasOnlyCaveat = readings.some(
    ([{ command, form }, { opening }]) =>
      command === 'drift' &&
      form === 'summary' &&
      opening.some(isCaveat) &&
      opening.every(
        claim =>
          claim.kind !== 'clients' ||
          opening.some(one => isCaveat(one) && one.words === claim.words),
      ),
  );

  return readings.flatMap(([screen, reading]) => {
    if (screen.form === 'issue' && screen.text === '' && hasOnlyCaveat) return [];
    const givesVerdict = screen.command !== 'history';
    const visible = visibleTruth(reading, truth);
    const objections = [
      ...falseClaims(reading, truth),
      ...omittedRun(screen, reading, truth),
      ...(givesVerdict
        ? [...omittedFailures(screen, reading, visible), ...wrongExitCode(screen, reading, visible)]
        : []),
      ...(givesVerdict ? omittedPartitions(reading, truth) : []),
      ...(first === undefined ? [] : disagreement(first, [screen, reading], site)),
    ];
    return objections.map(objection => ({ ...objection, screen }));
  });
}
