import { beEnvPrefix } from '#compiler/emit/service-folders.ts';
import type { ObservedNode } from '../nodes/node-state.ts';
import { parseCompiledConf } from '../settings/conf-values.ts';
import { keysOf, servicesIn } from '../settings/describe-changes.ts';

/** The definition from which Compose would create a node's container, with the files that are in place on its machine. */
export interface InstalledDefinition {
  readonly image: string;
  readonly digest: string;
}

/**
 * Returns the definition that an earlier deploy has left on the machine; null if there is none, or if it is the declared
 * one. The Compose file takes both values from `.env`, unless definitions.sh has written them into it.
 */
export function earlierDefinitionOf({ machine, service }: ObservedNode): InstalledDefinition | null {
  if (machine?.file_hashes['docker-compose.yml'] === undefined) return null;
  const { 'docker-compose.yml': composeText, '.env': envText = '' } = machine.differing_file_texts ?? {};

  const prefix = service.kind === 'fe' ? 'FE' : beEnvPrefix(service.index);
  const compiled = { image: `\${${prefix}_IMAGE}`, labels: { 'starrocks-ha.digest': `\${${prefix}_DIGEST}` } };
  const written = composeText === undefined ? compiled : keysOf(servicesIn(composeText)[service.name]);

  const variables = parseCompiledConf(envText, {});
  const filledIn = (value: unknown): string | undefined => {
    if (typeof value !== 'string') return undefined;
    const variable = /^\$\{(\w+)\}$/.exec(value)?.[1];
    return variable === undefined ? value : variables.get(variable);
  };

  const image = filledIn(written.image);
  const digest = filledIn(keysOf(written.labels)['starrocks-ha.digest']);
  return image && digest && digest !== service.digest ? { image, digest } : null;
}
