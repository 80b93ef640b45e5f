/** Properties of a volume as they were written, with `enabled` among them. */
export type VolumeProperties = Readonly<Record<string, string>>;

/** Changes storage volumes. */
export type VolumeStatement =
  | {
      readonly kind: 'createVolume';
      readonly if_not_exists: boolean;
      readonly volume: string;
      readonly type: string;
      readonly locations: readonly string[];
      readonly comment: string;
      readonly properties: VolumeProperties;
    }
  | {
      readonly kind: 'alterVolume';
      readonly volume: string;
      readonly comment: string;
      readonly properties: VolumeProperties;
    }
  | { readonly kind: 'dropVolume'; readonly if_exists: boolean; readonly volume: string }
  | { readonly kind: 'defaultVolume'; readonly volume: string }
  | { readonly kind: 'snapshotsOn'; readonly volume: string };

/** Shows storage volumes. */
export type VolumeQuestion =
  | { readonly kind: 'showVolumes'; readonly pattern: string }
  | { readonly kind: 'describeVolume'; readonly volume: string }
  | { readonly kind: 'clusterSnapshots' }
  | { readonly kind: 'clusterSnapshotJobs' };

const text = `(?:"(?:[^"\\\\]|\\\\.|"")*"|'(?:[^'\\\\]|\\\\.|'')*')`;
const name = `(?<volume>\`[^\`]+\`|${text}|\\w+)`;
const property = `${text} ?= ?${text}`;
const properties = `\\( ?${property}(?: ?, ?${property})* ?\\)`;
const clause = `(?:COMMENT ?= ?${text}|SET ?${properties})`;

/** StarRocks.g4, Storage Volume Statement. */
const grammar: readonly (readonly [
  pattern: string,
  make: (parts: Parts) => VolumeStatement | VolumeQuestion,
])[] = [
  [
    `CREATE STORAGE VOLUME (?<flag>IF NOT EXISTS )?${name} TYPE ?= ?(?<type>\\w+) LOCATIONS ?= ?\\( ?(?<locations>${text}(?: ?, ?${text})*) ?\\)(?: ?COMMENT ?(?<comment>${text}))?(?: ?PROPERTIES ?(?<properties>${properties}))?`,
    ({ flag, volume, type, locations, comment, properties }) => ({
      kind: 'createVolume',
      if_not_exists: flag !== '',
      volume: bare(volume),
      type: type.toUpperCase(),
      locations: texts(locations),
      comment: bare(comment),
      properties: pairs(properties),
    }),
  ],
  [
    `ALTER STORAGE VOLUME ${name} (?<clauses>${clause}(?: ?, ?${clause})*)`,
    ({ volume, clauses }) => ({ kind: 'alterVolume', volume: bare(volume), ...changes(clauses) }),
  ],
  [
    `DROP STORAGE VOLUME (?<flag>IF EXISTS )?${name}`,
    ({ flag, volume }) => ({ kind: 'dropVolume', if_exists: flag !== '', volume: bare(volume) }),
  ],
  [
    `SET ${name} AS DEFAULT STORAGE VOLUME`,
    ({ volume }) => ({ kind: 'defaultVolume', volume: bare(volume) }),
  ],
  [
    `SHOW STORAGE VOLUMES(?: LIKE (?<pattern>${text}))?`,
    ({ pattern }) => ({ kind: 'showVolumes', pattern: pattern === '' ? '%' : bare(pattern) }),
  ],
  [
    `ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME ${name}`,
    ({ volume }) => ({ kind: 'snapshotsOn', volume: bare(volume) }),
  ],
  [
    'SELECT SNAPSHOT_NAME AS found, STORAGE_PATH AS place FROM information_schema\\.cluster_snapshots',
    () => ({ kind: 'clusterSnapshots' }),
  ],
  [
    'SELECT JOB_ID, STATE, ERROR_MESSAGE FROM information_schema\\.cluster_snapshot_jobs',
    () => ({ kind: 'clusterSnapshotJobs' }),
  ],
  [
    `DESC(?:RIBE)? STORAGE VOLUME ${name}`,
    ({ volume }) => ({ kind: 'describeVolume', volume: bare(volume) }),
  ],
];

type Part =
  'flag' | 'volume' | 'type' | 'locations' | 'comment' | 'properties' | 'clauses' | 'pattern';
/** '' for a part that the statement does not have. */
type Parts = Readonly<Record<Part, string>>;
const none: Parts = {
  flag: '',
  volume: '',
  type: '',
  locations: '',
  comment: '',
  properties: '',
  clauses: '',
  pattern: '',
};

const compiled = grammar.map(([pattern, make]) => {
  const source = pattern.replaceAll(' ?', '\\s*').replaceAll(' ', '\\s+');
  return [new RegExp(`^\\s*${source}\\s*;?\\s*$`, 'i'), make] as const;
});

/** Returns null for every other statement. */
export function parseVolumeStatement(sql: string): VolumeStatement | VolumeQuestion | null {
  for (const [pattern, make] of compiled) {
    const found = pattern.exec(sql);
    if (found === null) continue;
    const given = Object.entries(found.groups ?? {}).filter(([, value]) => value !== undefined);
    return make({ ...none, ...Object.fromEntries(given) });
  }
  return null;
}

const escapes: Readonly<Record<string, string>> = {
  0: '\0',
  b: '\b',
  n: '\n',
  r: '\r',
  t: '\t',
  Z: '\x1a',
};

/** The content of a text or name: `"a\"b"` is `a"b`, and so is `"a""b"`. */
export function bare(written: string): string {
  const quote = written[0] ?? '';
  if (quote === '`') return written.slice(1, -1);
  if (quote !== '"' && quote !== "'") return written;
  return written
    .slice(1, -1)
    .replaceAll(/\\(.)|(["'])\2/gs, (pair, escaped: string | undefined) => {
      if (escaped !== undefined) return escapes[escaped] ?? escaped;
      return pair[0] === quote ? quote : pair;
    });
}

const texts = (list: string): readonly string[] =>
  (list.match(new RegExp(text, 'g')) ?? []).map(bare);

export function pairs(list: string): VolumeProperties {
  const all = texts(list);
  return Object.fromEntries(
    all.flatMap((key, at) => (at % 2 === 0 ? [[key, all[at + 1] ?? '']] : [])),
  );
}

function changes(clauses: string): {
  readonly comment: string;
  readonly properties: VolumeProperties;
} {
  const parts = clauses.match(new RegExp(clause.replaceAll(' ?', '\\s*'), 'gi')) ?? [];
  const [comments, sets] = [/^COMMENT/i, /^SET/i].map(kind =>
    parts.filter(part => kind.test(part)),
  );
  return {
    comment: texts(comments?.join(' ') ?? '').at(-1) ?? '',
    properties: Object.assign({}, ...(sets ?? []).map(pairs)),
  };
}
