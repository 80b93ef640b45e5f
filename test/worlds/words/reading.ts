/** Reads a screen as a person does, and lists what it claims. It knows the words of 0.10.0 too. */
import type { Screen } from './screen.ts';
import type { Access } from './truth.ts';

export type NodeNoun = 'FE' | 'BE';

export interface ClientClaim {
  readonly kind: 'clients';
  readonly access: Access;
  readonly says: 'works' | 'flaky' | 'fails';
  /** `others`: those that no other claim about this access names. `unnamed` counts the tables behind "and 4 more". */
  readonly tables:
    | 'all'
    | 'others'
    | { readonly names: readonly string[]; readonly unnamed: number };
}

/** About the writes that create a partition. */
export interface PartitionClaim extends Pick<ClientClaim, 'says' | 'tables'> {
  readonly kind: 'new-partitions';
}

type Meaning =
  | ClientClaim
  | PartitionClaim
  | { readonly kind: 'colocated'; readonly tables: readonly string[] }
  | { readonly kind: 'partition-due'; readonly table: string; readonly day: string }
  | {
      readonly kind: 'partitions-if-it-fails';
      readonly host: string;
      readonly says: 'works' | 'fails';
    }
  /** It warns of the writes into the tables with `write_quorum` ALL. It makes no other sentence true. */
  | { readonly kind: 'quorum-unread' }
  | {
      readonly kind:
        | 'healthy'
        | 'as-declared'
        | 'all-run'
        | 'no-leader'
        | 'no-quorum'
        | 'survives-any-loss';
    }
  | {
      readonly kind:
        | 'foreign-program'
        | 'setting-without-run'
        | 'not-checked'
        | 'blacklist-unread'
        | 'tablets-unread'
        | 'backends-unread';
    }
  | { readonly kind: 'cannot-create'; readonly replicas: number }
  | { readonly kind: 'next-failure-stops-writes'; readonly tables: readonly string[] | null }
  | {
      readonly kind: 'count';
      readonly noun: NodeNoun;
      readonly state: NodeWord;
      readonly count: number;
      /** null if the sentence does not say how many there are. */
      readonly total: number | null;
      /** The only machine that the claim is about. */
      readonly host?: string;
    }
  | { readonly kind: 'leads'; readonly host: string }
  | {
      readonly kind: 'if-it-fails';
      readonly host: string;
      readonly effect: 'nothing' | 'only-writes' | 'outage';
    }
  | { readonly kind: 'writes-fail-now' | 'replicas-missing' }
  | { readonly kind: 'machine-down'; readonly host: string }
  | {
      readonly kind: 'run';
      readonly state: 'stopped' | 'in progress' | 'may be unfinished';
      readonly release: string | null;
      readonly position: {
        readonly first: number;
        readonly last: number;
        readonly total: number;
      } | null;
    }
  | { readonly kind: 'begun-by'; readonly actor: string }
  | { readonly kind: 'without-run'; readonly event: 'stopped' | 'restarted'; readonly key: string }
  | { readonly kind: 'keeps-release'; readonly key: string }
  | { readonly kind: 'single-replica' | 'needs-every-replica'; readonly tables: readonly string[] }
  | { readonly kind: 'unreadable' };

/** `run` also claims that the others do not. `answer` and `down` say nothing of the others. */
export type NodeWord = 'run' | 'answer' | 'down' | 'blacklisted';

export type Claim = Meaning & { readonly words: string };

type Groups = Readonly<Record<string, string | undefined>>;
type Rule = readonly [pattern: RegExp, meaning: (groups: Groups) => readonly Meaning[]];

const rule = (pattern: string, meaning: Rule[1] = () => []): Rule => [
  new RegExp(`^(?:${pattern})$`),
  meaning,
];
const just =
  (...meanings: readonly Meaning[]) =>
  () =>
    meanings;

const UNREADABLE: Meaning = { kind: 'unreadable' };

function meaningBy(rules: readonly Rule[], words: string): readonly Meaning[] {
  for (const [pattern, meaning] of rules) {
    const match = pattern.exec(words);
    if (match !== null) return meaning(match.groups ?? {});
  }
  return [UNREADABLE];
}

/** `look` has no cluster.yaml, and so no name for the cluster. */
const CLUSTER = '(?:analytics|[Tt]he cluster(?: at \\S+)?|StarRocks(?: [\\d. and]+)? at [\\d.:]+)';
const HOST = '\\d+\\.\\d+\\.\\d+\\.\\d+';
const HOSTS = `${HOST}(?:–\\d+)?(?:(?:, | and )${HOST}(?:–\\d+)?)*`;
const TABLES = '(?<tables>\\w+\\.\\w+(?:(?:, | and )\\w+\\.\\w+)*(?: and \\d+ more)?)';

/** Expands `10.0.0.1, 10.0.0.3–4`. */
const hostsIn = (text = ''): string[] =>
  [...text.matchAll(/(\d+\.\d+\.\d+\.)(\d+)(?:–(\d+))?/g)].flatMap(([, net, first, last = first]) =>
    Array.from(
      { length: Number(last) - Number(first) + 1 },
      (_, at) => `${net}${Number(first) + at}`,
    ),
  );

const namesIn = (text: string): string[] => text.match(/\w+\.\w+/g) ?? [];

const clients = (
  access: Access,
  says: ClientClaim['says'],
  tables: string | undefined,
): ClientClaim => ({
  kind: 'clients',
  access,
  says,
  tables:
    tables === undefined
      ? 'all'
      : tables === 'others'
        ? tables
        : { names: namesIn(tables), unnamed: Number(/(\d+) more/.exec(tables)?.[1] ?? 0) },
});

const both = (says: ClientClaim['says']): ClientClaim[] => [
  clients('reads', says, undefined),
  clients('writes', says, undefined),
];

const partitions = (says: ClientClaim['says'], tables: string | undefined): PartitionClaim => ({
  kind: 'new-partitions',
  says,
  tables: clients('writes', says, tables).tables,
});

const NO_CLAIM_OF_NODES =
  '(?:does|do) not answer|(?:is|are) slow to answer|(?:has|have) no free connection|answers? with an error|(?:is|are) not in service';

const SOME_NODES = '(?:the|\\d+|\\d+ of \\d+) (?:FE|BE)s?';
const SUBJECT = `(?<nodes>${SOME_NODES}(?: and ${SOME_NODES})?)(?: on (?<host>${HOST}))?`;

/** Reads `the FE and 2 BEs on 10.0.0.3`, or `1 of 3 FEs and 2 of 3 BEs`. */
const nodesInState = ({ nodes = '', host, state }: Groups): Meaning[] =>
  [...nodes.matchAll(/(the|\d+)(?: of (\d+))? (FE|BE)/g)].map(([, count, total, noun]) => ({
    kind: 'count',
    noun: noun as NodeNoun,
    state: state as NodeWord,
    count: count === 'the' ? 1 : Number(count),
    total: total === undefined ? null : Number(total),
    ...(host !== undefined && { host }),
  }));

const CAUSES: readonly Rule[] = [
  rule(`${SUBJECT} (?:is|are) (?<state>down|blacklisted)`, nodesInState),
  rule(`${SUBJECT} (?:${NO_CLAIM_OF_NODES})`),
  rule('no FE leads', just({ kind: 'no-leader' })),
  rule('the FEs have no quorum', just({ kind: 'no-quorum' })),
  rule(
    'replicas are missing|\\d+ tablets? (?:is|are) unhealthy',
    just({ kind: 'replicas-missing' }),
  ),
  rule(
    'no FE shows a leader|no FE was reached|no BE has joined|the (?:tablets|blacklists) could not be read|this run ended before it could look again|the health check [\\w-]+ fails',
  ),
];

const because = ({ cause = '' }: Groups): Meaning[] =>
  cause.split(/, (?:and )?/).flatMap(one => meaningBy(CAUSES, one));

/** Reads `All 3 FEs and 3 BEs`, `the FE and the BE`, or `2 of 3 FEs and 1 of 3 BEs`. */
function counts({ nodes = '', verb = '', none }: Groups): Meaning[] {
  const state = verb.startsWith('run') ? 'run' : 'answer';
  const ofKinds = [...nodes.matchAll(/(?:(\d+) of )?(\d+|[Tt]he) (FE|BE)/g)].map(
    ([, some, all, noun]): Meaning => {
      const total = Number(all) || 1;
      return { kind: 'count', noun: noun as NodeNoun, state, count: Number(some ?? total), total };
    },
  );
  return [
    ...ofKinds,
    ...(state === 'run' ? hostsIn(none) : []).map(
      host => ({ kind: 'machine-down', host }) as const,
    ),
  ];
}

function runClaim({ release, state, first, last = first, total }: Groups): Meaning[] {
  const position =
    first === undefined ? null : { first: Number(first), last: Number(last), total: Number(total) };
  const meant = state === 'stopped' || state === 'may be unfinished' ? state : 'in progress';
  return [{ kind: 'run', state: meant, release: release ?? null, position }];
}

const RUN =
  'The (?:upgrade to (?<release>[\\d.]+\\d)|deploy) (?<state>stopped|is in progress|may be unfinished),?(?: at nodes? (?<first>\\d+)(?:–(?<last>\\d+))? of (?<total>\\d+)| before its first node| before its first step| at the step "[^"]*")?';
const NODES = '(?:[Aa]ll )?(?:(?:\\d+ of )?\\d+|[Tt]he) (?:FE|BE)s?';
const CHANGES =
  '(?:adds|runs|upgrades|restarts|starts|changes|switches|restores|takes|creates|recreates|asks|ends|finishes) .*';

const OPENING: readonly Rule[] = [
  rule(`${CLUSTER} cannot take reads or writes: (?<cause>.*)`, groups => [
    ...both('fails'),
    ...because(groups),
  ]),
  rule(`${CLUSTER} may fail reads and writes: (?<cause>.*)`, groups => [
    ...both('flaky'),
    ...because(groups),
  ]),
  rule(
    `${CLUSTER} (?<verb>cannot take|may fail) writes(?: into ${TABLES})?: (?<cause>.*)`,
    groups => [
      clients('writes', groups['verb'] === 'may fail' ? 'flaky' : 'fails', groups['tables']),
      ...because(groups),
    ],
  ),
  rule(`It is not known whether ${CLUSTER} takes reads and writes: (?<cause>.*)`, groups => [
    ...both('flaky'),
    ...because(groups),
  ]),
  rule(`${CLUSTER} may fail reads(?: of ${TABLES})?: (?<cause>.*)`, groups => [
    clients('reads', 'flaky', groups['tables']),
    ...because(groups),
  ]),
  rule('INSERTs and loads fail', just(clients('writes', 'fails', undefined))),
  rule(`${CLUSTER} takes reads and writes`, () => both('works')),
  rule(
    `${CLUSTER} takes reads and writes, but (?:(?<none>no new partitions: )|not every new partition: )?(?<cause>.*)`,
    groups => [
      ...both('works'),
      ...(groups['none'] ? [partitions('fails', undefined)] : []),
      ...because(groups),
    ],
  ),
  rule(
    `INSERT OVERWRITE, refreshes of views and loads that need a new partition (?<may>may )?fail(?: for (?<colocated>the colocated tables? )?${TABLES})?(?<others>, and may fail for others)?`,
    ({ may, colocated, tables, others }) => [
      partitions(may ? 'flaky' : 'fails', tables),
      ...(colocated ? [{ kind: 'colocated', tables: namesIn(tables ?? '') } as const] : []),
      ...(others ? [partitions('flaky', 'others')] : []),
    ],
  ),
  rule(
    '(?<table>\\S+) needs a new partition for rows from (?<day>\\S+) on',
    ({ table = '', day = '' }) => [{ kind: 'partition-due', table, day }],
  ),
  rule(
    'Tables with write_quorum ALL, if there are any, may take no writes',
    just({ kind: 'quorum-unread' }),
  ),
  rule(
    'The tablets could not be read, and may hide failing reads and writes',
    just({ kind: 'tablets-unread' }),
  ),
  rule(
    'No BE could be read, which may hide failing reads and writes',
    just({ kind: 'backends-unread' }),
  ),
  rule(`${CLUSTER} is degraded: (?<cause>.*)`, because),
  rule('Other (?<access>reads|writes) may fail too', ({ access }) => [
    clients(access as Access, 'flaky', 'others'),
  ]),
  rule('A blacklist could not be read, and may hide failing reads and writes', () => [
    ...both('flaky'),
    { kind: 'blacklist-unread' },
  ]),
  rule('Reads work', just(clients('reads', 'works', undefined))),
  rule(`Reads(?: of ${TABLES})? (?<may>may )?fail too`, ({ tables, may }) => [
    clients('reads', may ? 'flaky' : 'fails', tables),
  ]),
  rule('New tables with (?<replicas>\\d+) replicas? cannot be created', ({ replicas }) => [
    { kind: 'cannot-create', replicas: Number(replicas) },
  ]),
  rule(
    'One more failure can stop (?:the|reads and) writes',
    just({ kind: 'next-failure-stops-writes', tables: null }),
  ),
  rule(
    `(?:${CLUSTER}: )?(?<nodes>${NODES}(?: and ${NODES})?) (?<verb>runs?|answers?)(?:, none on (?<none>${HOSTS}))?`,
    counts,
  ),
  rule(`(?:${CLUSTER}: )?${RUN}`, runClaim),
  rule('(?<actor>\\w+)@laptop began it at .*', ({ actor = '' }) => [{ kind: 'begun-by', actor }]),
  rule(`${CLUSTER} is healthy`, just({ kind: 'healthy' }, ...both('works'))),
  rule(`${CLUSTER} (?:changed .* and )?is as declared`, just({ kind: 'as-declared' })),
  rule(`${CLUSTER} has no unhealthy node`, just({ kind: 'all-run' })),
  rule(`${CLUSTER}: \\d+ FEs?, \\d+ BEs?; (?:(?<all>all run)|\\d+ problems?)`, ({ all }) =>
    all ? [{ kind: 'all-run' }] : [],
  ),
  rule(`(?:${CLUSTER}: )?[Nn]o FE leads`, just({ kind: 'no-leader' })),
  rule(`${CLUSTER} was not checked: another run is changing it`, just({ kind: 'not-checked' })),
  rule(
    `(?<service>starrocks-[\\w-]+) on (?<host>${HOST}) keeps release [\\d.]+, because the change to .*`,
    ({ host, service }) => [{ kind: 'keeps-release', key: `${host}/${service}` }],
  ),
  rule(
    `Restarting starrocks-[\\w-]+ on ${HOST} causes an outage of tables with one replica: ${TABLES}`,
    ({ tables }) => [{ kind: 'single-replica', tables: tables?.match(/\w+\.\w+/g) ?? [] }],
  ),
  rule(
    `Restarting starrocks-[\\w-]+ on ${HOST} causes an outage of writes into tables that need all their replicas: ${TABLES}`,
    ({ tables = '' }) => [{ kind: 'needs-every-replica', tables: namesIn(tables) }],
  ),
  rule(
    `${CLUSTER}: deploy has (?:done its steps, but the outage goes on|no step now that ends the outage)`,
    just({ kind: 'writes-fail-now' }),
  ),
  // The rest says what a command has done or would do, or only points at the lines below.
  rule(`${CLUSTER}: it is not known whether an FE leads`),
  rule(
    `${CLUSTER} (?:needs attention(?: on \\S+)?|is unhealthy|has \\d+ unhealthy .*|differs from cluster\\.yaml|changed on \\d+ of \\d+ hosts?)`,
  ),
  rule(
    `(?:${CLUSTER}: )?(?:[Ss]tatus|[Vv]erify|[Dd]rift|[Dd]eploy) (?:failed(?: on \\S+)?|refused, nothing was changed)`,
  ),
  rule(
    `(?:${CLUSTER}: |The next deploy |A deploy )(?:${CHANGES}|nothing can be done now|a deploy has no step left, and only ends that run)`,
  ),
  rule(`${CLUSTER}: \\S+/starrocks-.* do(?:es)? not work`),
  rule(
    '\\d+ (?:change|step)s? (?:is|are) (?:not deployed: .*|left for later)|Takes about .*|Nothing was changed|Done(?: in part)?',
  ),
  rule('\\d+ health checks? (?:warns?|fails?): .*|Some health checks had no data'),
  rule(`(?:Slow to answer|No free connection|The FE answers with an error): ${HOSTS}`),
  rule(
    `(?:${CLUSTER}: )?Docker on ${HOST} did not answer within \\d+ s, so its containers are unknown`,
  ),
  rule(`starrocks-[\\w-]+ on ${HOST} cannot be \\w+ now: .*`),
  rule('Deploy to finish it(?:, or revert)?|Revert that change, and deploy|Wait until it ends'),
];

/** Takes away Markdown, so that a summary reads as GitHub shows it. */
const plainText = (text: string): string =>
  text
    .replace(/<!--.*?-->\n?/gs, '')
    .replace(/&#(\d+);/g, (_, code) => String.fromCodePoint(Number(code)))
    .replace(/\u2060|\*\*|\\(?=\W)|^#+ (?:[^\w\s]+ )?/gmu, '')
    .replace(/&nbsp;|<br>/g, ' ');

const oneLine = (text: string): string => text.replace(/\s+/g, ' ').trim();

/**
 * Returns the text by which a person decides: the first paragraph, all above a summary's advice, or the last paragraph
 * of a log that does not begin with a sentence about the cluster.
 */
function openingOf(form: Screen['form'], printed: string): string {
  const paragraphs = printed.trim().split(/\n\n+/);
  const beginsWithResult = /^(?:analytics[ :]|It is not known )/.test(paragraphs[0] ?? '');
  if (form === 'terminal' || form === 'log')
    return oneLine(paragraphs.at(form === 'log' && !beginsWithResult ? -1 : 0) ?? '');

  const end = paragraphs.findIndex((text, at) => at > 0 && !/^[\w]/.test(text));
  const sentences = paragraphs
    .slice(0, end < 0 ? undefined : end)
    .map(text => plainText(text).replace(/\.?$/, '.'));
  return printed === '' ? '' : oneLine(sentences.join(' '));
}

function readOpening(opening: string, rest: string): Claim[] {
  const sentences = opening.split(/(?<=[^.]\.) /).map(sentence => sentence.replace(/\.$/, ''));
  return sentences.flatMap(words => {
    // A terminal cuts a long opening short. It may also just quote a problem that has its own lines below.
    if (words.endsWith('…') && words !== sentences[0]) return [];
    const meanings = meaningBy(OPENING, words);
    const quotesProblem =
      meanings[0] === UNREADABLE &&
      opening.includes('analytics: ') &&
      rest.includes(words.replace(/^analytics: (?:\S+: )?/, ''));
    return quotesProblem ? [] : meanings.map(meaning => ({ ...meaning, words }));
  });
}

const here = (noun: NodeNoun, state: NodeWord, count: number, host = ''): Meaning => ({
  kind: 'count',
  noun,
  state,
  count,
  total: null,
  host,
});

const FE_CELLS = (host: string): Rule[] => [
  rule('leader', just({ kind: 'leads', host })),
  rule(
    'follower|observer|full|failing|slow|unused|unconfirmed',
    just(here('FE', 'answer', 1, host)),
  ),
  rule('down', just(here('FE', 'down', 1, host))),
  rule('no quorum', just({ kind: 'no-quorum' })),
  rule('unknown|'),
];

const BE_CELLS = (host: string): Rule[] => [
  rule('(?<count>\\d+)(?: of \\d+)?', ({ count }) => [here('BE', 'run', Number(count), host)]),
  rule('(?<count>\\d+)(?: of \\d+)?, (?:slow|unknown|unused|blacklisted)', ({ count }) => [
    here('BE', 'answer', Number(count), host),
  ]),
  rule('slow|unused', just(here('BE', 'answer', 1, host))),
  rule('(?<state>down|blacklisted)', ({ state }) => [here('BE', state as NodeWord, 1, host)]),
  rule('unknown|'),
];

const FAILURE_CELLS = (host: string): Rule[] => [
  rule(
    'nothing stops|about 60 s without a leader',
    just(
      { kind: 'if-it-fails', host, effect: 'nothing' },
      { kind: 'partitions-if-it-fails', host, says: 'works' },
    ),
  ),
  rule(
    '(?:about 60 s without a leader, and )?new partitions fail',
    just(
      { kind: 'if-it-fails', host, effect: 'nothing' },
      { kind: 'partitions-if-it-fails', host, says: 'fails' },
    ),
  ),
  rule(
    '(?:about 60 s without a leader, and )?some new partitions may fail',
    just({ kind: 'if-it-fails', host, effect: 'nothing' }),
  ),
  rule('loads may fail: .*', just({ kind: 'if-it-fails', host, effect: 'only-writes' })),
  rule('outage: .*', just({ kind: 'if-it-fails', host, effect: 'outage' })),
  rule('it is down already', just({ kind: 'machine-down', host })),
  rule('no FE leads even now', just({ kind: 'no-leader' })),
  rule('no quorum even now', just({ kind: 'no-quorum' })),
  rule('writes fail even now', just({ kind: 'writes-fail-now' })),
  rule('not known.*|outage possible: .*'),
];

/** Reads the table of machines, whose last column may go on in the next line. */
function readTable(text: string): Claim[] {
  const [, header = '', body = ''] = /^(MACHINE +FE .*)\n((?:[\d ].*\n)+)/m.exec(text) ?? [];
  const [fe = 0, be = 0, release = 0, effect = 0] = ['FE', 'BE', 'RELEASE', 'IF IT'].map(name =>
    header.indexOf(name),
  );
  return (body.match(/^\d.*(?:\n .*)*/gm) ?? []).flatMap(row => {
    const host = row.slice(0, fe).trim();
    return [
      ...meaningBy(FE_CELLS(host), row.slice(fe, be).trim()),
      ...meaningBy(BE_CELLS(host), row.slice(be, release).trim()),
      ...meaningBy(FAILURE_CELLS(host), oneLine(row.slice(effect))),
    ].map(meaning => ({ ...meaning, words: oneLine(row) }));
  });
}

/** Reads `FE and BE on 10.0.0.1–2; BE on 10.0.0.3`, or `10.0.0.1/starrocks-fe`. */
const nodeKeysIn = (text = ''): string[] =>
  text.match(/[\d.]+\/starrocks-[\w-]+/g) ??
  text.split('; ').flatMap(part => {
    const [names = '', hosts] = part.split(' on ');
    const services = names
      .split(/, | and /)
      .map(name => (name.length === 2 ? `starrocks-${name.toLowerCase()}` : name));
    return hostsIn(hosts).flatMap(host => services.map(service => `${host}/${service}`));
  });

const withoutRun = (event: 'stopped' | 'restarted') => (groups: Groups) =>
  nodeKeysIn(groups['nodes']).map(key => ({ kind: 'without-run', event, key }) as const);

const phrase = (pattern: string, meaning: Rule[1]): Rule => [new RegExp(pattern, 'g'), meaning];

/** These count wherever they are on a screen. */
const PHRASES: readonly Rule[] = [
  phrase('StarRocks survives the loss of any one machine', just({ kind: 'survives-any-loss' })),
  phrase('Stop that program', just({ kind: 'foreign-program' })),
  phrase(
    `too few replicas, in ${TABLES}\\.[ |]+One more failure can stop the writes into these tables`,
    ({ tables = '' }) => [{ kind: 'next-failure-stops-writes', tables: namesIn(tables) }],
  ),
  phrase(
    `(?:✗ |- | (?=\\d))(?<nodes>(?:FE|BE|starrocks-)[^:✗]*|\\S+/starrocks-\\S+): (?:D_STOPPED )?Somebody stopped it`,
    withoutRun('stopped'),
  ),
  phrase(`no run: (?<nodes>\\S+ on ${HOSTS}) is down`, withoutRun('stopped')),
  phrase(`no run: (?<nodes>\\S+ on ${HOSTS}) restarted`, withoutRun('restarted')),
  phrase('no run: \\w+ [^:]*?set by SQL or HTTP', just({ kind: 'setting-without-run' })),
  phrase(RUN, runClaim),
  phrase('\\b(?<actor>\\w+)@laptop began it', ({ actor = '' }) => [{ kind: 'begun-by', actor }]),
];

export interface Reading {
  /** The claims of the opening paragraph, in its order. */
  readonly opening: readonly Claim[];
  readonly others: readonly Claim[];
  /** The whole text in one line. */
  readonly text: string;
}

export function readScreen({ command, form, text: printed }: Screen): Reading {
  const plain = form === 'summary' || form === 'issue' ? plainText(printed) : printed;
  const text = oneLine(plain);
  const opening = command === 'history' ? '' : openingOf(form, printed);

  const phrases = PHRASES.flatMap(([pattern, meaning]) =>
    [...text.matchAll(pattern)].flatMap(match =>
      meaning(match.groups ?? {}).map(one => ({ ...one, words: match[0] })),
    ),
  );
  return {
    opening:
      opening === '' ? [] : readOpening(opening, text.replaceAll(opening.replace(/\.$/, ''), '')),
    others: [...readTable(plain), ...phrases],
    text,
  };
}
