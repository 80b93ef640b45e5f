import type { BeService, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { LONGEST_FE_START_SECONDS } from '#compiler/emit/compose.ts';
import { GENERATED_NOTICE } from '#compiler/emit/mounted-file.ts';
import type {
  Container,
  HandMadeContainer,
  OverwrittenFile,
} from '../../../planner/world/machines/observed-machine.ts';
import {
  dataFoldersOf,
  isComputeService,
  nodeServicesOf,
} from '../../../planner/world/nodes/placement.ts';
import { confPath } from '../../../planner/world/settings/live-changes.ts';
import {
  parseCompiledConf,
  parseHandWrittenConf,
} from '../../../planner/world/settings/parse-conf.ts';
import {
  containerDataFoldersOnHost,
  hostPathOf,
  type InspectedContainer,
} from './docker-inspect.ts';

type ByPath = Readonly<Record<string, string>>;
type NodeService = FeService | BeService;

/** Compiled files wait in this folder while an adopted container needs its own in their place (files.sh). */
const HELD = '.held/';

/** Lets the hash or text of each waiting file count as that of its path, as long as the machine has an adopted container. */
export function withHeldFiles(byPath: ByPath, containers: readonly InspectedContainer[]): ByPath {
  const entries = Object.entries(byPath);
  const isWaiting = containers.some(({ container }) => container.is_adopted);

  return Object.fromEntries([
    ...entries.filter(([path]) => !path.startsWith(HELD)),
    ...entries.flatMap(([path, value]) =>
      isWaiting && path.startsWith(HELD) ? [[path.slice(HELD.length), value]] : [],
    ),
  ]);
}

/** An adopted container may lack the health check with which Docker tells a slow start from a failed one. */
export const withAgeOfAdopted = (container: Container, nowMs: number): Container =>
  container.is_adopted === true &&
  nowMs - Date.parse(container.started_at) > LONGEST_FE_START_SECONDS * 1000
    ? { ...container, has_outlasted_start: true }
    : container;

/** The files that containers find below deploy_dir at their next start. */
interface FilesInPlace {
  readonly hashes: ByPath;
  /** Of conf and env files, by path. */
  readonly texts: ReadonlyMap<string, string>;
  /** Paths of the entrypoints that any version of this tool has written. */
  readonly entrypoints: readonly string[];
}

type MountedFile = Pick<OverwrittenFile, 'path' | 'container_path' | 'substitute' | 'is_shared'>;

/** Returns the containers, each adopted one with the compiled files that it mounts and cannot start with. */
export const withOverwrittenFiles = (
  host: CompiledHost,
  containers: readonly InspectedContainer[],
  placed: FilesInPlace,
): Container[] =>
  containers.map(inspected => {
    const { container, handMadeContainer: handMade } = inspected;
    const service = nodeServicesOf(host).find(({ name }) => name === container.service);
    if (container.is_adopted !== true || handMade === null || service === undefined)
      return container;

    const files = [
      ...overwrittenConf(host, service, handMade, placed),
      ...overwrittenEntrypoints(host, inspected, containers, placed),
    ];
    const is_read_by_root = /^(root|0)?(:|$)/.test(handMade.user ?? '');
    const overwritten_files = files.map(file => ({
      ...file,
      sha256: placed.hashes[file.path] ?? '',
      is_read_by_root,
    }));
    return files.length === 0 ? container : { ...container, overwritten_files };
  });

/** A compiled conf takes its values from the variables of our entrypoint, and expects the data where we mount it. */
function overwrittenConf(
  host: CompiledHost,
  service: NodeService,
  handMade: HandMadeContainer,
  { texts }: FilesInPlace,
): MountedFile[] {
  const { kind } = service;
  const mounts = handMade.mount_sources_by_target;
  const path = confPath(host, service.name);
  const text = texts.get(path) ?? '';

  // In the image of a compute node, the folder cn is a link to be.
  const container_path = [kind, 'cn']
    .map(home => `/opt/starrocks/${home}/conf/${path.split('/').at(-1)}`)
    .find(candidate => hostPathOf(candidate, mounts) === `${host.deploy_dir}/${path}`);
  if (container_path === undefined || !text.startsWith(`# ${GENERATED_NOTICE}`)) return [];

  const values = parseHandWrittenConf(kind, text, {
    STARROCKS_HOME: `/opt/starrocks/${kind}`,
    ...handMade.env,
  });
  const lacksVariable = [...values.values()].some(value =>
    [...value.matchAll(VARIABLE)].some(([, name = '']) => !values.has(name)),
  );
  const lacksData =
    !isComputeService(service) && containerDataFoldersOnHost(kind, values, mounts).includes(null);
  if (!lacksVariable && !lacksData) return [];

  const substitute = standaloneConf(service, mounts, text, texts.get(`${service.name}.env`));
  return [{ path, container_path, ...(substitute !== null && { substitute }) }];
}

const VARIABLE = /\$\{(\w+)\}/g;
const DATA_FOLDER =
  /(?:\$\{STARROCKS_HOME\}|\/opt\/starrocks\/[fb]e)\/(meta|storage(?:-\d+)?)(?![\w-])/g;

/**
 * Returns a compiled conf with the values of its env file, and with the data folders where this container mounts them.
 * Returns null if one of them is not known: an FE that finds no metadata would bootstrap a second cluster.
 */
function standaloneConf(
  service: NodeService,
  mounts: ByPath,
  conf: string,
  envFile: string | undefined,
): string | null {
  if (envFile === undefined) return null;

  const env = parseCompiledConf(envFile, {});
  const text = conf
    .replace(/^(#.*\n)+/, '# For an adopted container, until a deploy replaces it.\n')
    .replace(VARIABLE, (whole, name: string) => env.get(name) ?? whole);

  const places = new Map(
    dataFoldersOf(service).map(({ container, host }) => [
      container.split('/').at(-1),
      containerPathOf(host, mounts),
    ]),
  );
  const moved = text.replace(DATA_FOLDER, (whole, name: string) => places.get(name) ?? whole);

  const values = parseHandWrittenConf(service.kind, moved, {
    STARROCKS_HOME: `/opt/starrocks/${service.kind}`,
  });
  const isWhole = [...values.values()].every(value =>
    [...value.matchAll(VARIABLE)].every(
      ([, name = '']) => values.has(name) || name in (service.secrets ?? {}),
    ),
  );
  const hasData =
    isComputeService(service) ||
    !containerDataFoldersOnHost(service.kind, values, mounts).includes(null);
  return isWhole && hasData ? moved : null;
}

function containerPathOf(folder: string, mounts: ByPath): string | undefined {
  const [innermost] = Object.entries(mounts)
    .filter(([, source]) => folder === source || folder.startsWith(`${source}/`))
    .sort(([, a], [, b]) => b.length - a.length);
  if (innermost === undefined) return undefined;

  const [target, source] = innermost;
  return `${target}${folder.slice(source.length)}`;
}

/** Our entrypoints exit unless the container mounts its env file where ours do. */
function overwrittenEntrypoints(
  { deploy_dir }: CompiledHost,
  { container, commandLine }: InspectedContainer,
  containers: readonly InspectedContainer[],
  { entrypoints }: FilesInPlace,
): MountedFile[] {
  const mounts = container.mount_sources_by_target;
  if (Object.keys(mounts).some(target => /^\/opt\/starrocks\/run(\/[\w-]+\.env)?$/.test(target)))
    return [];

  return entrypoints.flatMap(path => {
    const container_path = containerPathOf(`${deploy_dir}/${path}`, mounts);
    const name = container_path?.split('/').at(-1) ?? '';
    if (container_path === undefined || !commandLine.includes(name)) return [];

    const isShared = containers.some(
      inspected =>
        inspected.container.is_adopted !== true && inspected.commandLine.includes(`/${path}`),
    );
    return [{ path, container_path, ...(isShared && { is_shared: true as const }) }];
  });
}
