import { beEnvPrefix } from '#compiler/emit/service-folders.ts';
import type { ObservedNode } from '../nodes/node-state.ts';
import { dataFoldersOf, isComputeService, isStoragePath } from '../nodes/placement.ts';
import { keysOf, servicesIn } from '../settings/describe-changes.ts';
import { parseCompiledConf } from '../settings/parse-conf.ts';

/** The definition from which Compose would create a node's container, with the files that are in place on its machine. */
export interface InstalledDefinition {
  readonly image: string;
  readonly digest: string;
  /** The folders with metadata or tablets: `source` on the machine, and `target` in the container. */
  readonly dataMounts: readonly Mount[];
}

interface Mount {
  readonly source: string;
  readonly target: string;
}

/**
 * Returns the definition that an earlier deploy has left on the machine; null if there is none, or if it is the declared
 * one. The Compose file takes its values from `.env`, unless definitions.sh has written them into it.
 */
export function earlierDefinitionOf({
  host,
  machine,
  service,
}: ObservedNode): InstalledDefinition | null {
  if (machine?.file_hashes['docker-compose.yml'] === undefined) return null;
  const { 'docker-compose.yml': composeText, '.env': envText = '' } =
    machine.differing_file_texts ?? {};

  const prefix = service.kind === 'fe' ? 'FE' : beEnvPrefix(service.index);
  const compiled = {
    image: `\${${prefix}_IMAGE}`,
    labels: { 'starrocks-ha.digest': `\${${prefix}_DIGEST}` },
    volumes: dataFoldersOf(service).map((folder, position) => ({
      source: service.kind === 'fe' ? folder.host : `\${${prefix}_STORAGE_${position}}`,
      target: folder.container,
    })),
  };
  const written =
    composeText === undefined ? compiled : keysOf(servicesIn(composeText)[service.name]);

  const variables = parseCompiledConf(envText, {});
  const filledIn = (value: unknown): string | undefined => {
    if (typeof value !== 'string') return undefined;
    const variable = /^\$\{(\w+)\}$/.exec(value)?.[1];
    return variable === undefined ? value : variables.get(variable);
  };

  const image = filledIn(written.image);
  const digest = filledIn(keysOf(written.labels)['starrocks-ha.digest']);
  if (!image || !digest || digest === service.digest) return null;

  // A compute node has only a cache.
  const mounts =
    isComputeService(service) || !Array.isArray(written.volumes)
      ? []
      : written.volumes.map(parseMount);
  const dataMounts = mounts
    .filter(({ target }) => isStoragePath(target) || target.endsWith('/fe/meta'))
    .map(({ source, target }) => ({
      source: (filledIn(source) ?? '').replace(/^\.(?=\/)/, host.deploy_dir),
      target,
    }));
  return { image, digest, dataMounts };
}

/** The compiler writes a mount as `source:target`, and `docker compose config` as a mapping. */
function parseMount(volume: unknown): Mount {
  const [source, target] =
    typeof volume === 'string'
      ? volume.split(':')
      : [keysOf(volume)['source'], keysOf(volume)['target']];
  return { source: String(source), target: String(target) };
}
