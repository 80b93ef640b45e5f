import { isFeDefault, isFeDefaultMachineDependent } from '#compiler/releases/fe-default.ts';
import { whyConfKeyIsForbidden } from '#compiler/rules/conf.ts';
import { DEFAULT_FE_HEAP_BYTES_WITH_BE, DEFAULT_FE_HEAP_BYTES_WITHOUT_BE } from '#compiler/rules/memory.ts';
import { holdsSecret } from '#compiler/rules/secret-detection.ts';
import type { HostYamlInput } from '#compiler/schema/cluster-yaml.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import { toConfSyntax } from '../../planner/world/conf-values.ts';
import type { RunningNode } from '../../remote/machine/machine-seen.ts';
import type { SettingValues } from '../../remote/starrocks/survey-types.ts';
import { containerPathToHostPath, type HostImportContext, parseRunningNodeConf } from './entry-source.ts';
import { confEntriesForClusterYaml, importedJvmOptions } from './imported-conf.ts';

export const DEFAULT_DEPLOY_DIR = schema.definitions.deploy_dir.default;

/** The default folder of an FE's metadata, relative to `deploy_dir`. */
const DEFAULT_META = '/data/fe/meta';

/** Returns the cluster.yaml settings that describe the FE running on a machine. */
export function importedFeSettings(source: HostImportContext): Partial<HostYamlInput> {
  const { machine, seen, note } = source;
  if (machine.frontend === null) return { fe: 'none' };
  const who = `the FE on ${machine.address}`;
  const node = seen?.nodes.find(({ kind }) => kind === 'fe');
  const conf = confEntriesForClusterYaml('fe_conf', changedSettings(source, node));
  const jvm = node === undefined ? null : importedJvmOptions(node, source.release);
  for (const left of jvm?.left_out ?? []) note(`JVM options of ${who} ${left}`);
  const usual =
    (machine.backends.length > 0 ? DEFAULT_FE_HEAP_BYTES_WITH_BE : DEFAULT_FE_HEAP_BYTES_WITHOUT_BE) / 2 ** 20;
  return {
    ...(machine.frontend.role === 'OBSERVER' ? { fe: 'observer' } : {}),
    ...(node === undefined ? {} : metadataEntry(node, who, source)),
    ...(jvm === null || jvm.heap === usual ? {} : { resources: { fe_heap: `${jvm.heap}M` } }),
    ...(conf === null ? {} : { fe_conf: conf }),
    ...(jvm === null || jvm.options === '' ? {} : { fe_java_options: jvm.options }),
  };
}

/**
 * Returns an FE's settings that differ from StarRocks' defaults, as fe.conf names them. If fe.conf cannot be read, the
 * values that the running FE reports are used instead.
 */
function changedSettings(source: HostImportContext, node: RunningNode | undefined): SettingValues {
  const { machine, cluster, release, note } = source;
  const answer = cluster.fe_settings[machine.address];
  const running = Object.entries(answer?.known === true ? answer.value : {});
  const lines = parseRunningNodeConf(node);
  if (lines === null) return reportedSettings(running, source);
  const present = (name: string): string => cluster.fe_aliases[name] ?? name;
  const written = new Set([...lines.keys()].map(present));
  const unwritten = running.filter(
    ([name, value]) =>
      !written.has(name) &&
      isFeDefault(name, value, release) === false &&
      whyConfKeyIsForbidden(name, 'fe_conf') === undefined,
  );
  if (unwritten.length > 0) {
    const changes = unwritten
      .map(([name, value]) => `${name} = ${holdsSecret(name, value) ? '***' : value}`)
      .join(', ');
    note(`the FE on ${machine.address} runs with ${changes}, but its next restart forgets that: it is not in fe.conf`);
  }
  return Object.fromEntries([...lines].filter(([name, value]) => isFeDefault(present(name), value, release) !== true));
}

function reportedSettings(running: readonly [string, string][], { release, note }: HostImportContext): SettingValues {
  // Leave out settings that an FE derives from its machine at each start: cluster.yaml needs none of them.
  const all = running
    .filter(([name]) => !isFeDefaultMachineDependent(name))
    .map(([name, value]) => ({ name, value, byDefault: isFeDefault(name, value, release) }));
  const unclear = all.filter(({ byDefault }) => byDefault === null).map(({ name }) => name);
  if (unclear.length > 0)
    note(`the FEs may have their own ${unclear.join(', ')}: this program does not know the defaults of ${release}`);
  return Object.fromEntries(
    all.filter(({ byDefault }) => byDefault === false).map(({ name, value }) => [name, toConfSyntax(value)]),
  );
}

function metadataEntry(
  { meta, container }: RunningNode,
  who: string,
  source: HostImportContext,
): Partial<HostYamlInput> {
  const { note } = source;
  if (meta === null) return {};
  const path = containerPathToHostPath(meta.path, container);
  if (path === null) {
    note(`the metadata of ${who} lies inside its container, and is lost with it`);
    return {};
  }
  const folder = path.endsWith(DEFAULT_META) ? path.slice(0, -DEFAULT_META.length) : '';
  if (folder === DEFAULT_DEPLOY_DIR) return {};
  return folder === '' || isInTheWayOfData(folder, source) ? { folders: { fe_meta: path } } : { deploy_dir: folder };
}

/**
 * Whether `folder` cannot become `deploy_dir`, because a BE keeps its data inside it at a path that the compiler would
 * then refuse.
 */
function isInTheWayOfData(folder: string, { machine, cluster, seen }: HostImportContext): boolean {
  const paths = machine.backends.flatMap(({ id }) => {
    const disks = cluster.disks[id];
    return disks?.known === true ? disks.value.map(({ path }) => path) : [];
  });
  return (seen?.nodes ?? [])
    .filter(({ kind }) => kind === 'be')
    .flatMap(({ container }) => paths.flatMap(path => containerPathToHostPath(path, container) ?? []))
    .some(
      path => path.startsWith(`${folder}/`) && (machine.backends.length > 1 || !path.startsWith(`${folder}/data/be/`)),
    );
}
