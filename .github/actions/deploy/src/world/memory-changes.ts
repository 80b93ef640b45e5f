import type { BeService, ClusterJson, FeService } from '#compiler/contract/cluster-json.ts';
import { digestMatchesTexts, type KnownDigests } from '#compiler/emit/kept-digests.ts';
import { beEnvPrefix } from '#compiler/emit/service-folders.ts';
import { RenderCache } from '#compiler/emit/shared.ts';
import { serviceTextsInFolder } from '#compiler/emit/texts-in-folder.ts';
import { placementsOf } from './place.ts';
import { containerAt, type MemoryChange, type World } from './world.ts';

type Service = FeService | BeService;

interface Sources {
  /** Return the text of a machine's file as declared, and as it is there; undefined if that is unknown. */
  readonly wanted: (address: string, path: string) => string | undefined;
  readonly now: (address: string, path: string) => string | undefined;
  /** Returns the limit of the container that runs, in bytes; 0 for none. */
  readonly limitNow: (address: string, service: Service) => number;
  /** Digests that earlier releases of this program computed. */
  readonly known: KnownDigests;
}

const variableOf = (service: Service): string =>
  `${service.kind === 'fe' ? 'FE' : beEnvPrefix(service.index)}_CONTAINER_MEMORY`;

const lineOf = (service: Service): RegExp => new RegExp(`^${variableOf(service)}=(\\d+)$`, 'm');

/** Reads the limit of a service's container from the .env of its machine, in bytes; 0 for none. */
export const memoryLimitInEnv = (env: string | undefined, service: Service): number =>
  Number(lineOf(service).exec(env ?? '')?.[1] ?? 0);

/** The line of a node's env file that says how much memory its process takes. */
const shareIn = (env: string | undefined): string | undefined =>
  /^(?:FE_HEAP_MIB|BE_MEM_LIMIT)=.*$/m.exec(env ?? '')?.[0];

/**
 * Returns the nodes whose share of memory changes, by node key. That happens whenever their machine gains or loses a
 * node.
 */
export function findMemoryChanges(
  { hosts, version }: ClusterJson,
  { wanted, now, limitNow, known }: Sources,
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, MemoryChange>> {
  const shared = new RenderCache();
  const found: Record<string, MemoryChange> = {};
  for (const { host, service, key } of placementsOf(hosts).all) {
    const { address } = host;
    const { name, digest } = service;
    const from = containerAt(world.hosts, key)?.digest;
    if (from === undefined || from === digest) continue;
    const env = wanted(address, '.env') ?? '';
    const [before, after] = [limitNow(address, service), memoryLimitInEnv(env, service)];
    const keepsShare = shareIn(now(address, `${name}.env`)) === shareIn(wanted(address, `${name}.env`));
    if (before === after && keepsShare) continue;
    const isOf = (one: string, limit: number): boolean => {
      const texts = new Map(host.files.map(({ path }) => [path, wanted(address, path) ?? '']));
      texts.set('.env', env.replace(lineOf(service), `${variableOf(service)}=${limit}`));
      return digestMatchesTexts(
        one,
        serviceTextsInFolder(host, name, texts, shared),
        version,
        known.get(`${address} ${name}`) ?? [],
      );
    };
    const isAll = keepsShare && isOf(from, before) && isOf(digest, after);
    found[key] = { before, after, ...(isAll && { from }) };
  }
  return found;
}
