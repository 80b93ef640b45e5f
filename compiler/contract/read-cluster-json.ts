/** Reads JSON whose form is not checked, such as the cluster.json of another release. */

import type { ErrorObject, ValidateFunction } from 'ajv';
import { clusterJsonValidator, previousPortsValidator } from '../schema/cluster-validators.ts';
import { compileSchema } from '../schema/compile-schema.ts';
import contract from './cluster-json.schema.json' with { type: 'json' };
import type { ClusterJson, CompiledHost } from './cluster-json.ts';

/** Returns the value of a key, or undefined if `value` is not an object or lacks the key. */
export function jsonField(value: unknown, name: string): unknown {
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name)) return undefined;
  return (value as Record<string, unknown>)[name];
}

/** Returns the entries of the list under a key; none if there is no such list. */
export function jsonArrayField(value: unknown, name: string): readonly unknown[] {
  const list = jsonField(value, name);
  return Array.isArray(list) ? list : [];
}

export type ClusterJsonParseResult =
  | { readonly cluster: ClusterJson; readonly problems?: never }
  /** The file is invalid, and `problems` has at least one sentence that says why. */
  | { readonly cluster: null; readonly problems: readonly string[] };

let validateClusterJson: ValidateFunction<ClusterJson> | undefined;

/**
 * Reads a cluster.json of format 1. It never throws.
 * @param text the whole file
 * @returns the contract, or the problems of the text
 */
export function readClusterJson(text: string): ClusterJsonParseResult {
  const parsed = parseJson(text);
  if (parsed === undefined) return { cluster: null, problems: ['It is not JSON.'] };

  const format = jsonField(parsed, 'format');
  if (typeof format === 'number' && format !== 1) {
    return {
      cluster: null,
      problems: [`It has format ${format}, and this program reads format 1.`],
    };
  }

  validateClusterJson ??= clusterJsonValidator();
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
function refuseDuplicateHosts({ hosts }: ClusterJson): ClusterJsonParseResult | null {
  const seen = new Set<string>();
  const problems: string[] = [];

  for (const { address } of hosts) {
    if (seen.has(address)) problems.push(`${address} is in it twice.`);
    seen.add(address);
  }

  return problems.length === 0 ? null : { cluster: null, problems };
}

let validateHost: ValidateFunction<CompiledHost> | undefined;

/**
 * Reads a single host from the cluster.json of an earlier commit. It ignores the rest of the file, which an earlier
 * release may have written in another form.
 * @returns null if the file does not have the host, or if its entry is not valid
 */
export function readCompiledHost(text: string, address: string): CompiledHost | null {
  const host = jsonArrayField(parseJson(text), 'hosts').find(
    entry => jsonField(entry, 'address') === address,
  );

  const { definitions } = contract;
  validateHost ??= compileSchema<CompiledHost>({ ...definitions.host, definitions });
  return validateHost(host) ? host : null;
}

/** The cluster.json of an earlier compile (undefined if there is none), or its problem. */
export type PreviousClusterJson =
  | { readonly json: unknown; readonly problem: null }
  | {
      readonly json: undefined;
      readonly problem: { readonly line: number; readonly message: string };
    };

let validatePreviousPorts: ValidateFunction | undefined;

/**
 * Reads the previous cluster.json. A broken file is a problem, because without it a running BE could get other ports.
 * @param text null if there is no such file
 */
export function readPreviousClusterJson(text: string | null): PreviousClusterJson {
  if (text === null) return { json: undefined, problem: null };

  const json = parseJson(text);
  if (json === undefined) return { json, problem: notJsonProblem(text) };

  validatePreviousPorts ??= previousPortsValidator();
  if (validatePreviousPorts(json)) return { json, problem: null };

  const [error] = validatePreviousPorts.errors ?? [];
  const where = error?.instancePath ? `\`${error.instancePath}\`` : 'it';
  return {
    json: undefined,
    problem: {
      line: 1,
      message: `This is not what the compiler wrote: ${where} ${error?.message ?? 'is wrong'}.`,
    },
  };
}

function notJsonProblem(text: string): { line: number; message: string } {
  const conflictIndex = text.split('\n').findIndex(line => line.startsWith('<<<<<<< '));
  if (conflictIndex < 0) return { line: 1, message: 'This is not JSON.' };
  return { line: conflictIndex + 1, message: 'There is an unresolved merge conflict here.' };
}
