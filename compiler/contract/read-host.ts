import type { ValidateFunction } from 'ajv';
import { compileSchema } from '../schema/compile-schema.ts';
import { jsonField, jsonList } from './any-json.ts';
import contract from './cluster-json.schema.json' with { type: 'json' };
import type { CompiledHost } from './cluster-json.ts';
import { parseJson } from './read-cluster-json.ts';

let validateHost: ValidateFunction<CompiledHost> | undefined;

/**
 * Reads a single host from the cluster.json of an earlier commit. It ignores the rest of the file, which an earlier
 * release may have written in another form.
 * @returns null if the file does not have the host, or if its entry is not valid
 */
export function readCompiledHost(text: string, address: string): CompiledHost | null {
  const host = jsonList(parseJson(text), 'hosts').find(one => jsonField(one, 'address') === address);
  const { definitions } = contract;
  validateHost ??= compileSchema<CompiledHost>({ ...definitions.host, definitions });
  return validateHost(host) ? host : null;
}
