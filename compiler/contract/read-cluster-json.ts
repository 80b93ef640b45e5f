import type { ErrorObject, ValidateFunction } from 'ajv';
import { compileSchema } from '../schema/compile-schema.ts';
import { jsonField } from './any-json.ts';
import schema from './cluster-json.schema.json' with { type: 'json' };
import type { ClusterJson } from './cluster-json.ts';

export type ClusterJsonReading =
  | { readonly cluster: ClusterJson; readonly problems?: never }
  /** At least one sentence. */
  | { readonly cluster: null; readonly problems: readonly string[] };

let validateClusterJson: ValidateFunction<ClusterJson> | undefined;

/**
 * Reads a cluster.json of format 1. It never throws.
 * @param text the whole file
 * @returns the contract, or the problems of the text
 */
export function readClusterJson(text: string): ClusterJsonReading {
  const parsed = parseJson(text);
  if (parsed === undefined) return { cluster: null, problems: ['It is not JSON.'] };
  const format = jsonField(parsed, 'format');
  if (typeof format === 'number' && format !== 1) {
    return { cluster: null, problems: [`It has format ${format}, and this program reads format 1.`] };
  }
  // A cluster.json of an earlier release can lack a timeout; `useDefaults` fills it in.
  validateClusterJson ??= compileSchema<ClusterJson>(schema, { useDefaults: true });
  if (!validateClusterJson(parsed))
    return { cluster: null, problems: (validateClusterJson.errors ?? []).map(describeSchemaError) };
  return refuseDuplicateHosts(parsed) ?? { cluster: parsed };
}

/** Returns the parsed text, or undefined if it is not JSON. No JSON text has the value undefined. */
export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

const describeSchemaError = ({ instancePath, message }: ErrorObject): string =>
  `\`${instancePath === '' ? '/' : instancePath}\` ${message ?? 'is wrong'}.`;

/** Refuses two entries with the same address, because they would give one machine two plans. */
function refuseDuplicateHosts({ hosts }: ClusterJson): ClusterJsonReading | null {
  const seen = new Set<string>();
  const twice = hosts.filter(({ address }) => seen.size === seen.add(address).size).map(({ address }) => address);
  return twice.length === 0 ? null : { cluster: null, problems: twice.map(address => `${address} is in it twice.`) };
}
