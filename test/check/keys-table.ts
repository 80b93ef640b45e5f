import { stringify } from 'yaml';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import {
  describeKeyChangeImpact,
  parseKeyChangeImpact,
  resolveSchemaRef,
  type SchemaNode,
} from '#compiler/schema/keys.ts';
import { writtenDescription } from './hover-text.ts';
import { generatedPage } from './manual-pages.ts';
import { cell, code, table } from './markdown-table.ts';

interface Row {
  readonly key: string;
  readonly value: string;
  readonly meaning: string;
  readonly later: string;
}

const shown = (value: unknown): string => code(stringify(value, { collectionStyle: 'flow', lineWidth: 0 }));

function defaultOrExample({ default: standard, 'x-default': inWords, examples = [] }: SchemaNode): string {
  if (standard !== undefined) return shown(standard);
  const example = examples[0] === undefined ? [] : [`e.g. ${shown(examples[0])}`];
  return [...(inWords === undefined ? [] : [cell(inWords).replaceAll('<', '&lt;')]), ...example].join('; ');
}

/** The head of the column begins the sentence. */
const later = ({ 'x-edit': written }: SchemaNode): string =>
  written === undefined ? '' : cell(describeKeyChangeImpact(parseKeyChangeImpact(written)));

/** All places where a key may stand, nested ones as `ssh.user`; a host's long form after `hosts`. */
function rows(owner: SchemaNode, prefix: string): Row[] {
  return Object.entries(owner.properties ?? {}).flatMap(([name, reference]) => {
    const key = resolveSchemaRef(reference);
    const path = `${prefix}${name}`;
    const meaning = cell(writtenDescription(key.description ?? ''));
    return [
      { key: path, value: defaultOrExample(key), meaning, later: later(key) },
      ...rows(key, `${path}.`),
      ...(key.items === undefined ? [] : rows(resolveSchemaRef(key.items), `${path}[].`)),
    ];
  });
}

const all = rows(schema, '');
const keys = new Set(all.map(row => row.key));

/** Is this key described already, under `hosts[]`? It means the same in `defaults`, in `instances`, and under `cn`. */
const isRepeated = (key: string): boolean =>
  [
    key.replace(/^defaults\./, 'hosts[].'),
    key.replace('.instances[]', ''),
    key.replace('.be.instances[]', ''),
    key.replace('.cn.', '.'),
    key.replace('.cn.', '.be.'),
  ].some(other => other !== key && keys.has(other));

const isOnlyOfHost = (key: string): boolean =>
  key.startsWith('hosts[].') && !keys.has(key.replace('hosts[].', 'defaults.'));

/** Names the keys right below a key that have their rows elsewhere. */
const repeatedBelow = (owner: string): string =>
  [...keys]
    .filter(key => key.startsWith(`${owner}.`) && !key.includes('.', owner.length + 1) && isRepeated(key))
    .map(key => code(key.slice(owner.length + 1)))
    .join(', ');

interface Chapter {
  readonly heading: string;
  /** A key goes to the first chapter that matches it, and to `Cluster` if none does. */
  readonly keys?: RegExp;
  readonly note?: string;
}

interface KeyPage {
  readonly name: string;
  readonly title: string;
  readonly chapters: readonly Chapter[];
}

const CLUSTER: Chapter = { heading: 'Cluster' };

const PAGES: readonly KeyPage[] = [
  {
    name: 'keys.md',
    title: 'Keys of the whole cluster',
    chapters: [CLUSTER, { heading: 'Images', keys: /^images\b/ }, { heading: 'Timeouts', keys: /^timeouts\b/ }],
  },
  {
    name: 'keys-hosts.md',
    title: 'Keys of a host',
    chapters: [
      { heading: 'Machine', keys: /^hosts\[\]\.(address|maintenance|disks_lost|labels)\b/ },
      { heading: 'SSH', keys: /^hosts\[\]\.ssh\b/ },
      { heading: 'Folders', keys: /^hosts\[\]\.(deploy_dir|folders|root_disk)\b/ },
      { heading: 'Ports', keys: /^(hosts\[\]|defaults)\.ports\b/ },
    ],
  },
  {
    name: 'keys-nodes.md',
    title: 'Keys of FEs, BEs and compute nodes',
    chapters: [
      {
        heading: 'FE and BE',
        keys: /^hosts\[\]\.(fe|be)\b/,
        note: `Each entry of \`be.instances\` takes ${repeatedBelow('hosts[].be.instances[]')}, which mean the same as for the host.`,
      },
      {
        heading: 'Compute node',
        keys: /^hosts\[\]\.cn\b/,
        note: `\`cn\` also takes ${repeatedBelow('hosts[].cn')}, which mean the same as for a BE.`,
      },
    ],
  },
  {
    name: 'keys-containers.md',
    title: 'Keys of containers',
    chapters: [
      { heading: 'Memory, CPUs and limits', keys: /^hosts\[\]\.(resources|ulimits)\b/ },
      { heading: 'Settings, secrets and files', keys: /^hosts\[\]\./ },
    ],
  },
  {
    name: 'keys-features.md',
    title: 'Keys of object storage, backups, monitoring and clients',
    chapters: [
      { heading: 'Object storage', keys: /^shared_data\b/ },
      { heading: 'Backups', keys: /^backup\b/ },
      { heading: 'Monitoring', keys: /^monitoring\b/ },
      { heading: 'Clients', keys: /^clients\b/ },
    ],
  },
];

const chapterOf = (key: string): Chapter =>
  PAGES.flatMap(page => page.chapters).find(chapter => chapter.keys?.test(key)) ?? CLUSTER;

const rowsOf = (chapter: Chapter): Row[] => all.filter(({ key }) => !isRepeated(key) && chapterOf(key) === chapter);

function chapterBlocks(chapter: Chapter): string[] {
  const cells = rowsOf(chapter).map(({ key, value, meaning, later }) => [
    code(key),
    value,
    isOnlyOfHost(key) ? `${meaning} Not in \`defaults\`.` : meaning,
    later,
  ]);
  return [
    `## ${chapter.heading}`,
    ...(chapter.note === undefined ? [] : [chapter.note]),
    table(['key', 'default', 'meaning', 'a change later'], cells),
  ];
}

/** Lists what the other pages have, so that a search for any key on this page finds its way. */
function otherPages(page: KeyPage): string {
  const lines = PAGES.filter(other => other !== page).map(({ name, title, chapters }) => {
    const names = chapters
      .flatMap(rowsOf)
      .map(({ key }) => key.replace(/^(hosts\[\]|defaults)\./, '').split('.')[0] ?? '');
    return `- [${title}](${name}): ${[...new Set(names)].map(code).join(', ')}`;
  });
  return lines.join('\n');
}

function keyPage(page: KeyPage): string {
  const hasHostKeys = page.chapters.flatMap(rowsOf).some(({ key }) => key.startsWith('hosts[].'));
  const forHosts = ' A key below `hosts[]` may also stand in `defaults`, unless its row says otherwise.';
  return generatedPage('compiler/schema/keys.json', page.title, [
    `These are keys of [\`cluster.yaml\`](cluster-yaml.md).${hasHostKeys ? forHosts : ''} Other pages have the rest:`,
    otherPages(page),
    ...page.chapters.flatMap(chapterBlocks),
  ]);
}

/** Returns the pages that describe every key once, by their names. */
export const keyPages = (): ReadonlyMap<string, string> => new Map(PAGES.map(page => [page.name, keyPage(page)]));
