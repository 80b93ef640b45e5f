import { stringify } from 'yaml';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import {
  type KeyChangeImpactKind,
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

const shown = (value: unknown): string =>
  code(stringify(value, { collectionStyle: 'flow', lineWidth: 0 }));

/** A mapping needs no example, because the rows of its keys have theirs. */
function defaultOrExample({
  default: standard,
  'x-default': inWords,
  examples = [],
  properties,
}: SchemaNode): string {
  if (standard !== undefined) return shown(standard);
  const example =
    examples[0] === undefined || properties !== undefined ? [] : [`e.g. ${shown(examples[0])}`];
  return [
    ...(inWords === undefined ? [] : [cell(inWords).replaceAll('<', '&lt;')]),
    ...example,
  ].join('; ');
}

/** Shorter than an editor's hover text, because `ABOUT_EFFECTS` says once what holds for all rows. */
const EFFECTS: Readonly<Record<KeyChangeImpactKind, string>> = {
  none: '',
  live: 'is applied by SQL',
  setting: 'is applied by SQL',
  refresh: 'replaces files',
  restart: 'restarts',
  rolling: 'upgrades',
  tools: 'restarts the monitoring',
  proxy: 'restarts the proxies',
  membership: 'adds or removes nodes',
  immutable: 'is refused',
};

const SERVICES = { FE: 'FEs', BE: 'BEs', 'BE and FE': 'all nodes' } as const;

const ABOUT_EFFECTS =
  'The column "a change later" says what a deploy does if you change the key on a running cluster. Where it is empty or missing, the change touches no machine. Only the nodes that the column names restart, in [safe order](deploy.md#order-of-work). "Neighbours" are the nodes of that machine whose share of the memory changes.';

/** For a mapping that only holds other keys. */
const SEE_BELOW = 'see below';

/**
 * The sections of the manual that explain a key in full. Such a key's row has only the first sentence of its description,
 * and no note on a later change. An editor still shows all of it, because it has no manual to link to.
 */
const EXPLAINED_IN: Readonly<Record<string, string>> = {
  'starrocks.user': '[deploy user](passwords.md#a-deploy-user)',
  'starrocks.password': '[passwords](passwords.md#give-root-a-password)',
  master_host: '[bootstrap](cluster-yaml.md#the-bootstrap-fe)',
  hosts: '[hosts](cluster-yaml.md#hosts-that-differ)',
  defaults: '[hosts](cluster-yaml.md#hosts-that-differ)',
  allow_outage: '[outages](restarts.md#accept-an-outage-or-interrupt-jobs)',
  max_unavailable: '[racks](be-restarts.md#restart-a-rack-at-a-time)',
  interrupt_jobs: '[running jobs](restarts.md#running-jobs)',
  restart_window: '[windows](windows.md)',
  notify: '[messages](notify.md)',
  skip_metadata_image: '[bad releases](upgrade.md#if-a-release-is-bad)',
  accept_warnings: '[health checks](health-checks.md#accept-a-warning)',
  variables: '[variables](settings.md#global-variables)',
  accounts: '[accounts](accounts.md)',
  'accounts.roles': '[privileges](accounts.md#privileges)',
  'accounts.users': '[users](accounts.md#users)',
  'accounts.resource_groups': '[resource groups](accounts.md#resource-groups)',
  'images.over_ssh': '[images](containers.md#machines-without-a-registry-air-gapped)',
  'timeouts.jobs': '[running jobs](restarts.md#running-jobs)',
  'timeouts.drain': '[drains](machines.md#drain-a-be-decommission)',
  'hosts[].maintenance': '[maintenance](machines.md#take-a-machine-down-for-maintenance)',
  'hosts[].disks_lost': '[lost disks](disks.md#lost-disks)',
  'hosts[].root_disk': '[new folders](disks.md#new-folders)',
  'hosts[].deploy_dir': '[disks](disks.md#move-deploy_dir)',
  'hosts[].be.storage': '[disks](disks.md#add-or-remove-a-be-disk)',
  'hosts[].be.storage[].path': '[data moves](disks.md#move-data-to-another-disk)',
  'hosts[].fe_secrets': '[secrets](settings.md#secrets)',
  'hosts[].run_as': '[users](containers.md#run-starrocks-as-a-non-root-user)',
  shared_data: '[object storage](object-storage.md)',
  'shared_data.location': '[object storage](object-storage.md)',
  'shared_data.secrets': '[bucket keys](object-storage.md#bucket-keys)',
  'backup.databases': '[retention](backup.md#how-many-backups-stay-retention)',
  'backup.scratch_tables': '[dbt](backup.md#backups-beside-dbt-and-other-jobs)',
  'backup.every': '[alerts](backup.md#alerts)',
  'backup.prove': '[alerts](backup.md#alerts)',
  'backup.keep': '[retention](backup.md#how-many-backups-stay-retention)',
  'monitoring.alertmanager_files': '[alerts](monitoring.md#send-alerts)',
  clients: '[clients](clients.md)',
  'clients.hosts': '[clients](clients.md)',
  'clients.address': '[virtual IP](clients.md#virtual-ip-keepalived)',
};

function meaningOf(key: SchemaNode, path: string): string {
  const description = cell(writtenDescription(key.description ?? ''));
  const link = EXPLAINED_IN[path];
  return link === undefined ? description : `${description.split(/(?<=[.?]) /)[0]} See ${link}.`;
}

/** The head of the column begins the sentence. */
function later({ 'x-edit': written }: SchemaNode, path: string): string {
  if (written === undefined) return SEE_BELOW;
  const {
    class: kind,
    services,
    redistributesMemory: shares,
    note,
  } = parseKeyChangeImpact(written);
  const effect = services === null ? EFFECTS[kind] : `${EFFECTS[kind]} ${SERVICES[services]}`;
  const neighbours = services === null ? ', and restarts neighbours' : ' and neighbours';
  return cell(
    [shares ? `${effect}${neighbours}` : effect, path in EXPLAINED_IN ? '' : note]
      .filter(Boolean)
      .join('. '),
  );
}

/** All places where a key may stand, nested ones as `ssh.user`; a host's long form after `hosts`. */
function rows(owner: SchemaNode, prefix: string): Row[] {
  return Object.entries(owner.properties ?? {}).flatMap(([name, reference]) => {
    const key = resolveSchemaRef(reference);
    const path = `${prefix}${name}`;
    return [
      {
        key: path,
        value: defaultOrExample(key),
        meaning: meaningOf(key, path),
        later: later(key, path),
      },
      ...rows(key, `${path}.`),
      ...(key.items === undefined ? [] : rows(resolveSchemaRef(key.items), `${path}[].`)),
    ];
  });
}

const all = rows(schema, '');
const keys = new Set(all.map(row => row.key));

/** Is this key described already, under `hosts[]`? It means the same in `defaults`, in `instances`, and under `cn` and `bastion`. */
const isRepeated = (key: string): boolean =>
  [
    key.replace(/^defaults\./, 'hosts[].'),
    key.replace('.instances[]', ''),
    key.replace('.be.instances[]', ''),
    key.replace('.cn.', '.'),
    key.replace('.cn.', '.be.'),
    key.replace('.bastion.', '.'),
  ].some(other => other !== key && keys.has(other));

const isOnlyOfHost = (key: string): boolean =>
  key.startsWith('hosts[].') && !keys.has(key.replace('hosts[].', 'defaults.'));

/** Names the keys right below a key that have their rows elsewhere. */
const repeatedBelow = (owner: string): string =>
  [...keys]
    .filter(
      key => key.startsWith(`${owner}.`) && !key.includes('.', owner.length + 1) && isRepeated(key),
    )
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

const FIRST_PAGE = 'keys.md';

const PAGES: readonly KeyPage[] = [
  {
    name: FIRST_PAGE,
    title: 'Cluster keys',
    chapters: [
      CLUSTER,
      { heading: 'Images', keys: /^images\b/ },
      { heading: 'Timeouts', keys: /^timeouts\b/ },
    ],
  },
  {
    name: 'keys-hosts.md',
    title: 'Per-host keys',
    chapters: [
      { heading: 'Machine', keys: /^hosts\[\]\.(address|maintenance|disks_lost|labels)\b/ },
      {
        heading: 'SSH',
        keys: /^hosts\[\]\.ssh\b/,
        note: `\`ssh.bastion\` also takes ${repeatedBelow('hosts[].ssh.bastion')}, which mean the same as for the machine.`,
      },
      { heading: 'Folders', keys: /^hosts\[\]\.(deploy_dir|folders|root_disk)\b/ },
      { heading: 'Ports', keys: /^(hosts\[\]|defaults)\.ports\b/ },
    ],
  },
  {
    name: 'keys-nodes.md',
    title: 'Node and container keys',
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
      { heading: 'Memory, CPUs and limits', keys: /^hosts\[\]\.(resources|ulimits)\b/ },
      { heading: 'Settings, secrets and files', keys: /^hosts\[\]\./ },
    ],
  },
  {
    name: 'keys-features.md',
    title: 'Object storage, backup, monitoring and client keys',
    chapters: [
      { heading: 'Object storage', keys: /^shared_data\b/ },
      { heading: 'Backups', keys: /^backup\b/ },
      { heading: 'Monitoring', keys: /^monitoring\b/ },
      { heading: 'Clients', keys: /^clients\b/ },
      { heading: 'Accounts', keys: /^accounts\b/ },
    ],
  },
];

const chapterOf = (key: string): Chapter =>
  PAGES.flatMap(page => page.chapters).find(chapter => chapter.keys?.test(key)) ?? CLUSTER;

const rowsOf = (chapter: Chapter): Row[] =>
  all.filter(({ key }) => !isRepeated(key) && chapterOf(key) === chapter);

function chapterBlocks(chapter: Chapter): string[] {
  const rows = rowsOf(chapter);
  const hasEffects = rows.some(({ later }) => later !== '' && later !== SEE_BELOW);
  const cells = rows.map(({ key, value, meaning, later }) => [
    code(key.replace('hosts[].', '')),
    value,
    isOnlyOfHost(key) ? `${meaning} Not in \`defaults\`.` : meaning,
    ...(hasEffects ? [later] : []),
  ]);
  return [
    `## ${chapter.heading}`,
    ...(chapter.note === undefined ? [] : [chapter.note]),
    table(['key', 'default', 'meaning', ...(hasEffects ? ['a change later'] : [])], cells),
  ];
}

/** Lists what the other pages have, so that a search for any key on the first page finds its way. */
function otherPages(): string {
  const lines = PAGES.filter(({ name }) => name !== FIRST_PAGE).map(({ name, title, chapters }) => {
    const names = chapters
      .flatMap(rowsOf)
      .map(({ key }) => key.replace(/^(hosts\[\]|defaults)\./, '').split('.')[0] ?? '');
    return `- [${title}](${name}): ${[...new Set(names)].map(code).join(', ')}`;
  });
  return lines.join('\n');
}

function introduction(page: KeyPage): string[] {
  if (page.name === FIRST_PAGE) {
    return [
      'These are keys of [`cluster.yaml`](cluster-yaml.md). Other pages have the rest:',
      otherPages(),
      ABOUT_EFFECTS,
    ];
  }
  const hasHostKeys = page.chapters.flatMap(rowsOf).some(({ key }) => key.startsWith('hosts[].'));
  const place = hasHostKeys ? 'Write these keys at an entry of `hosts`, or in `defaults`. ' : '';
  return [`${place}[All keys](${FIRST_PAGE}) explains the columns.`];
}

const keyPage = (page: KeyPage): string =>
  generatedPage('compiler/schema/keys.json', page.title, [
    ...introduction(page),
    ...page.chapters.flatMap(chapterBlocks),
  ]);

/** Returns the pages that describe every key once, by their names. */
export const keyPages = (): ReadonlyMap<string, string> =>
  new Map(PAGES.map(page => [page.name, keyPage(page)]));
