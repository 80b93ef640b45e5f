import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { directVersionChangeObstacle, metadataObstacle } from '#compiler/releases/upgrade-path.ts';
import { cluster, type HostSketch } from '../unit/planner/plan/worlds.ts';
import { type Edit, type HostRecipe, RELEASES, type Recipe } from './recipe.ts';

const MOST_FRONTENDS = 7;
const MOST_BACKENDS = 12;
const [QUERY_PORT, MOVED_QUERY_PORT] = [9030, 19030];

/** The cluster.yaml of a recipe. Hosts keep their place when others leave, and so their address. */
export interface Draft {
  readonly hosts: readonly (DraftHost | null)[];
  readonly master: number;
  readonly replication: number;
  readonly release: number;
  /** The release of the hosts that are marked as a canary. */
  readonly canary?: number | null;
  readonly edit_log_port: number;
  readonly query_port: number;
}

export interface DraftHost extends HostSketch {
  readonly fe: 'follower' | 'observer' | null;
  readonly be: number;
  readonly be_ports_moved: boolean;
  readonly isCanary?: true;
}

/** Returns what cluster.yaml compiles to before and after the edits; both follow the compiler's own rules. */
export function declared(recipe: Recipe): { readonly was: ClusterJson; readonly now: ClusterJson } {
  const { was, now } = drafts(recipe);
  return { was: compiledDraft(was, recipe), now: compiledDraft(now, recipe) };
}

export function drafts(recipe: Recipe): { readonly was: Draft; readonly now: Draft } {
  const hosts = recipe.hosts.map((host, at) =>
    at === 0 ? { ...host, fe: 'follower' as const } : host,
  );
  const plain: Draft = {
    hosts: limited(hosts.map(drafted)),
    master: 0,
    replication: recipe.replication,
    release: recipe.release,
    edit_log_port: 9010,
    query_port: QUERY_PORT,
  };
  const { monitoring, canary } = recipe;
  const before = canary === undefined ? plain : withCanary(plain, canary);
  return {
    was: watched(before, monitoring?.was, ''),
    now: watched(withChange(before, recipe), monitoring?.now, monitoring?.changes ? 'x' : ''),
  };
}

function withCanary(draft: Draft, { turn, at }: NonNullable<Recipe['canary']>): Draft {
  const mark = (marked: Draft, number: number): Draft =>
    changed(
      marked,
      ({ be }) => be > 0,
      number,
      host => ({ ...host, isCanary: true }),
    );
  return { ...at.reduce(mark, draft), canary: turn === 'starts' ? null : draft.release + 1 };
}

/** Makes the whole change of a recipe: the turn of its canary, and its edits. */
export function withChange(draft: Draft, { canary, release, edits }: Recipe): Draft {
  const turns = {
    rests: {},
    starts: { canary: release + 1 },
    'is-promoted': { canary: null, release: release + 1 },
    'is-taken-back': { canary: null },
  };
  return withEdits({ ...draft, ...(canary && turns[canary.turn]) }, edits);
}

/** A person deletes a canary that the compiler refuses, or that is promoted. */
export const withoutRefusedCanary = (draft: Draft): Draft =>
  draft.canary && compiledCanary(draft).canary === undefined ? { ...draft, canary: null } : draft;

function compiledCanary({ hosts, release, canary }: Draft): Pick<ClusterJson, 'canary'> {
  const [others, version] = [RELEASES[release], RELEASES[canary ?? -1]];
  const addresses = hosts.flatMap((host, at) =>
    host?.isCanary && host.be > 0 ? `10.0.0.${at + 1}` : [],
  );
  if (!others || !version || (canary ?? 0) <= release || addresses.length === 0) return {};

  const obstacle =
    directVersionChangeObstacle('be', others, version) ?? metadataObstacle(version, others);
  return obstacle === null ? { canary: { version, hosts: addresses } } : {};
}

export function withEdits(draft: Draft, edits: readonly Edit[]): Draft {
  const after = edits.reduce(edited, draft);
  return { ...after, hosts: limited(after.hosts) };
}

const watched = (draft: Draft, at: number | undefined, tools: string): Draft =>
  at === undefined
    ? draft
    : changed(
        draft,
        () => true,
        at,
        host => ({ ...host, tools }),
      );

const drafted = ({ fe, be, rack }: HostRecipe): DraftHost | null =>
  fe === null && be === 0
    ? null
    : { fe, be, be_ports_moved: false, ...(rack === 0 ? {} : { location: `rack:${rack}` }) };

/** Leaves out the last nodes above the largest size in these tests. */
function limited(hosts: readonly (DraftHost | null)[]): (DraftHost | null)[] {
  let [frontends, backends] = [0, 0];
  return hosts.map(host => {
    if (host === null) return null;
    const fe = frontends < MOST_FRONTENDS ? host.fe : null;
    const be = Math.min(host.be, MOST_BACKENDS - backends);
    frontends += Number(fe !== null);
    backends += be;
    return fe === null && be === 0 ? null : { ...host, fe, be };
  });
}

export function compiledDraft(whole: Draft, recipe: Recipe): ClusterJson {
  const { hosts, master, replication, release, edit_log_port, query_port } = whole;
  const sketch = (host: DraftHost): DraftHost =>
    query_port === QUERY_PORT ? host : { ...host, fe_conf: `${host.fe_conf ?? ''}:${query_port}` };
  const all = cluster(
    hosts.map(host =>
      host === null
        ? { fe: null, be: 0 }
        : recipe.shared_data
          ? computing(sketch(host))
          : sketch(host),
    ),
    {
      version: RELEASES[release] ?? RELEASES[0],
      ...compiledCanary(whole),
      master_host: `10.0.0.${master + 1}`,
      allow_outage: recipe.allow_outage,
      password_env: recipe.password ? 'STARROCKS_PASSWORD' : null,
      ...(recipe.shared_data && {
        shared_data: { location: 's3://lake', properties: {}, secrets: {} },
      }),
    },
  );
  const backends = recipe.shared_data ? 0 : hosts.reduce((sum, host) => sum + (host?.be ?? 0), 0);
  return {
    ...all,
    default_replication_num: Math.max(1, Math.min(replication, backends)),
    fe_ports: { ...all.fe_ports, edit_log_port, query_port },
    hosts: all.hosts.flatMap((host, at) => {
      const draft = hosts[at];
      return draft == null ? [] : [withPorts(host, draft, { edit_log_port, query_port })];
    }),
  };
}

/** Returns the port on which the FE container with this digest takes SQL. */
export const queryPortOfDefinition = (digest: string): number =>
  digest.includes(`:${MOVED_QUERY_PORT}`) ? MOVED_QUERY_PORT : QUERY_PORT;

const computing = (host: DraftHost): HostSketch =>
  host.be === 0 ? host : { ...host, be: 0, cn: `${host.be_conf ?? ''}${host.data ?? ''}` };

function withPorts(
  host: CompiledHost,
  draft: DraftHost,
  ports: Partial<ClusterJson['fe_ports']>,
): CompiledHost {
  const { fe } = host;
  const shift = draft.be_ports_moved ? 100 : 0;
  return {
    ...host,
    fe: fe === null ? null : { ...fe, ports: { ...fe.ports, ...ports } },
    be: host.be.map(be => ({
      ...be,
      ports: { ...be.ports, heartbeat_service_port: be.ports.heartbeat_service_port + shift },
    })),
  };
}

/** Applies an edit. One that the compiler would refuse, or that fits no host, changes nothing. */
function edited(draft: Draft, edit: Edit): Draft {
  switch (edit.kind) {
    case 'conf':
      return changed(
        draft,
        () => true,
        edit.everywhere ? null : edit.at,
        host =>
          edit.of === 'app'
            ? { ...host, app: 'x' }
            : edit.of === 'program'
              ? { ...host, program: 'x' }
              : edit.of === 'fe'
                ? { ...host, fe_conf: 'x' }
                : { ...host, be_conf: 'x' },
      );
    case 'host-added':
      return { ...draft, hosts: [...draft.hosts, drafted(edit.host)] };
    case 'address-changed': {
      const index = chosen(draft, (_, at) => at !== draft.master, edit.at);
      const host = index === null ? null : draft.hosts[index];
      if (index === null || host == null) return draft;
      return {
        ...draft,
        hosts: [...draft.hosts.map((one, at) => (at === index ? null : one)), host],
      };
    }
    case 'host-removed':
      return changed(
        draft,
        (_, at) => at !== draft.master,
        edit.at,
        () => null,
      );
    case 'fe-added':
      return changed(
        draft,
        ({ fe }) => fe === null,
        edit.at,
        host => ({ ...host, fe: 'follower' }),
      );
    case 'fe-removed':
      return changed(
        draft,
        ({ fe, be }, at) => fe !== null && be > 0 && at !== draft.master,
        edit.at,
        host => ({ ...host, fe: null }),
      );
    case 'be-added':
      return changed(
        draft,
        () => true,
        edit.at,
        host => ({ ...host, be: host.be + 1 }),
      );
    case 'be-removed':
      return changed(
        draft,
        ({ fe, be }) => be > (fe === null ? 1 : 0),
        edit.at,
        host => ({ ...host, be: host.be - 1 }),
      );
    case 'role-changed':
      return changed(
        draft,
        ({ fe }, at) => fe !== null && at !== draft.master,
        edit.at,
        host => ({ ...host, fe: host.fe === 'follower' ? 'observer' : 'follower' }),
      );
    case 'disk-added':
      return changed(
        draft,
        ({ be }) => be > 0,
        edit.at,
        host => ({ ...host, disks: 2 }),
      );
    case 'disk-removed':
      return changed(
        draft,
        ({ be }) => be > 0,
        edit.at,
        host => ({ ...host, disks: 0 }),
      );
    case 'data-moved':
      return changed(
        draft,
        ({ be }) => be > 0,
        edit.at,
        host => ({ ...host, data: '/data1' }),
      );
    case 'metadata-moved':
      return changed(
        draft,
        ({ fe }) => fe !== null,
        edit.at,
        host => ({ ...host, meta: '/data1' }),
      );
    case 'maintenance':
      return changed(
        draft,
        () => true,
        edit.at,
        host => ({ ...host, maintenance: true }),
      );
    case 'be-port-moved':
      return changed(
        draft,
        ({ be }) => be > 0,
        edit.at,
        host => ({ ...host, be_ports_moved: true }),
      );
    case 'master-moved':
      return {
        ...draft,
        master: chosen(draft, ({ fe }) => fe === 'follower', edit.at) ?? draft.master,
      };
    case 'location':
      return changed(
        draft,
        () => true,
        edit.at,
        ({ location: _, ...host }) =>
          edit.rack === 0 ? host : { ...host, location: `rack:${edit.rack}` },
      );
    case 'release':
      return {
        ...draft,
        release: Math.min(RELEASES.length - 1, Math.max(0, draft.release + edit.by)),
      };
    case 'replication':
      return { ...draft, replication: edit.to };
    case 'fe-port-moved':
      return { ...draft, edit_log_port: 9011 };
    case 'query-port-moved':
      return { ...draft, query_port: MOVED_QUERY_PORT };
    case 'master-replaced':
      return {
        ...draft,
        hosts: [
          ...draft.hosts.map((host, at) => (at === draft.master ? null : host)),
          draft.hosts[draft.master] ?? null,
        ],
        master: draft.hosts.length,
      };
    case 'frontends-moved': {
      const moving = draft.hosts.flatMap((host, at) =>
        host?.fe == null ? [] : { at, fe: host.fe },
      );
      return {
        ...draft,
        hosts: [
          ...draft.hosts.map(host =>
            host === null || host.be === 0 ? null : { ...host, fe: null },
          ),
          ...moving.map(({ fe }) => drafted({ fe, be: 0, rack: 0 })),
        ],
        master: draft.hosts.length + moving.findIndex(({ at }) => at === draft.master),
      };
    }
    case 'machines-replaced':
      return {
        ...draft,
        hosts: [...draft.hosts.map(() => null), ...draft.hosts],
        master: draft.hosts.length + draft.master,
      };
  }
}

type Fits = (host: DraftHost, at: number) => boolean;

function chosen({ hosts }: Draft, fits: Fits, number: number): number | null {
  const fitting = hosts.flatMap((host, at) => (host !== null && fits(host, at) ? [at] : []));
  return fitting.length === 0 ? null : (fitting[number % fitting.length] ?? null);
}

/** Changes one matching host, or all of them. */
function changed(
  draft: Draft,
  fits: Fits,
  number: number | null,
  change: (host: DraftHost) => DraftHost | null,
): Draft {
  const index = number === null ? null : chosen(draft, fits, number);
  if (number !== null && index === null) return draft;
  const hosts = draft.hosts.map((host, at) =>
    host !== null && fits(host, at) && (index === null || index === at) ? change(host) : host,
  );
  return { ...draft, hosts };
}
