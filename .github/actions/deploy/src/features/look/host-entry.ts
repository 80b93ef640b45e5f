import { isAppEnvVariable, isUnusedScript } from '#compiler/emit/service-digest.ts';
import { containerConfFolder, isAllowedFileMount } from '#compiler/rules/container-files.ts';
import { isReservedEnvName } from '#compiler/rules/environment.ts';
import type { HostYamlInput } from '#compiler/schema/cluster-yaml.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import type { InventoryContainer } from '../../remote/machine/observation/inventory-types.ts';
import { backendDiskPaths, type HostImportContext } from './import-context.ts';
import { importedTimeZone } from './imported-zone.ts';
import {
  DEFAULT_DEPLOY_DIR,
  importedBeSettings,
  importedCnSettings,
  importedFeSettings,
} from './node-entries.ts';

/** Returns the `hosts` entry of cluster.yaml for a running machine, with everything that differs from the defaults. */
export function importedHostEntry(source: HostImportContext): HostYamlInput {
  const { machine, inventory, addNote } = source;
  const [location, ...others] = [...new Set(machine.backends.map(row => row.location))];
  if (others.length > 0)
    addNote(`the BEs of ${machine.address} have different locations, and a machine has one`);

  const containers = (inventory?.nodes ?? []).flatMap(({ container }) => container ?? []);
  const extraHosts = Object.fromEntries(containers.flatMap(({ extra_hosts }) => extra_hosts));

  const fe = importedFeSettings(source);
  const services = {
    ...fe,
    ...importedBeSettings(source, fe.deploy_dir ?? DEFAULT_DEPLOY_DIR),
    ...importedCnSettings(source),
    ...environmentEntry('fe', source),
    ...environmentEntry('be', source),
  };

  return {
    address: machine.address,
    ...services,
    ...filesEntry('fe', source),
    ...filesEntry('be', source),
    ...(Object.keys(extraHosts).length === 0 ? {} : { extra_hosts: extraHosts }),
    ...(location ? { labels: { location } } : {}),
    ...ulimitsEntry(source),
    ...runAsEntry(source),
  };
}

/**
 * Returns `run_as` if the machine's nodes run as a user other than root. They must keep that user, who owns their data.
 */
function runAsEntry({ machine, inventory, addNote }: HostImportContext): Partial<HostYamlInput> {
  const [user, ...others] = new Set(
    (inventory?.nodes ?? []).map(node => node.user.replace(/^(\d+):\1$/, '$1')),
  );
  if (others.length > 0)
    addNote(
      `the nodes on ${machine.address} run as different users, and \`run_as\` applies to all`,
    );

  // Set `run_as` only if the machine was inspected as root. With `run_as`, the container that a deploy creates must
  // start as root, because only root may change the owner of files.
  const isKnown = inventory?.ranAsRoot === true && user !== undefined && /^[1-9]/.test(user);
  return isKnown && others.length === 0 ? { run_as: user } : {};
}

const LIMITS = schema.definitions.ulimits.properties;

/**
 * Returns `ulimits` for those limits of the running nodes that are below the defaults of cluster.yaml. The lower values
 * are kept, because Docker may be unable to raise them on this machine.
 */
function ulimitsEntry({ inventory }: HostImportContext): Partial<HostYamlInput> {
  const lower = (['nofile', 'nproc'] as const).flatMap(name => {
    const { minimum, default: byDefault } = LIMITS[name];
    const nodeLimits = (inventory?.nodes ?? []).map(({ limits }) => Number(limits[name]));
    const least = Math.min(...nodeLimits.filter(Number.isFinite));
    return least >= minimum && least < byDefault ? [[name, least] as const] : [];
  });
  return lower.length === 0 ? {} : { ulimits: Object.fromEntries(lower) };
}

function environmentEntry(kind: 'fe' | 'be', source: HostImportContext): Partial<HostYamlInput> {
  const { machine, inventory } = source;
  const hasNodes =
    kind === 'fe'
      ? machine.frontend !== null
      : machine.backends.length + machine.compute_nodes.length > 0;
  // A compute node gets `be_env` too.
  const node = [kind, ...(kind === 'be' ? ['cn'] : [])].flatMap(
    wanted => inventory?.nodes.find(one => one.kind === wanted) ?? [],
  )[0];

  const zone = hasNodes ? importedTimeZone(kind, node, source) : undefined;
  const ownVariables = Object.entries({
    ...node?.container?.env,
    ...(zone !== undefined && { TZ: zone }),
  }).filter(([name]) => !isReservedEnvName(name) && !isAppEnvVariable(name));
  return ownVariables.length === 0 ? {} : { [`${kind}_env`]: Object.fromEntries(ownVariables) };
}

/** Paths in a container for which cluster.yaml has other keys, or that a deploy mounts itself. */
const KNOWN_MOUNT =
  /\/(meta|log|plugins|storage(-\d+)?|(fe|be|cn)\.conf)$|^\/opt\/starrocks\/run\//;

/**
 * Returns `fe_files` or `be_files` for a container's extra mounts, such as certificates, keytabs and other conf files.
 */
function filesEntry(kind: 'fe' | 'be', context: HostImportContext): Partial<HostYamlInput> {
  const { machine, inventory, addNote } = context;
  const node = inventory?.nodes.find(candidate => candidate.kind === kind);
  const { [containerConfFolder(kind)]: folder, ...otherMounts } =
    node?.container?.mount_sources_by_target ?? {};
  if (folder !== undefined)
    addNote(
      `of ${folder}, only ${kind}.conf was read: name other files that the ${kind.toUpperCase()} needs under \`${kind}_files\``,
    );

  const settings = [node?.confText ?? '', ...Object.values(node?.container?.env ?? {})].join('\n');
  const dataPaths = [
    ...backendDiskPaths(context),
    ...(node?.metadataFolder == null ? [] : [node.metadataFolder.path]),
  ];
  const holdsData = (target: string): boolean =>
    dataPaths.some(path => path === target || path.startsWith(`${target}/`));
  const extraMounts = Object.entries(otherMounts).filter(
    ([target]) =>
      !KNOWN_MOUNT.test(target) && !isUnusedScript(target, settings) && !holdsData(target),
  );

  const allowed = extraMounts.filter(([target, source]) =>
    isAllowedFileMount(kind, target, source),
  );
  const refusedTargets = extraMounts
    .filter(mount => !allowed.includes(mount))
    .map(([target]) => target);
  if (refusedTargets.length > 0)
    addNote(
      `${containerText(node?.container)} on ${machine.address} mounts ${refusedTargets.join(', ')}, which cluster.yaml cannot`,
    );
  if (allowed.length === 0) return {};

  const confFolder = `${containerConfFolder(kind)}/`;
  const shortened = (target: string): string =>
    target.startsWith(confFolder) ? target.slice(confFolder.length) : target;
  return {
    [`${kind}_files`]: Object.fromEntries(
      allowed.map(([target, source]) => [shortened(target), source]),
    ),
  };
}

const containerText = (container: InventoryContainer | null | undefined): string =>
  `the container ${container?.name ?? ''}`;
