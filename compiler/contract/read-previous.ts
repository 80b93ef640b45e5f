import type { ValidateFunction } from 'ajv';
import { compileSchema } from '../schema/compile-schema.ts';
import contract from './cluster-json.schema.json' with { type: 'json' };
import { parseJson } from './read-cluster-json.ts';

/** The cluster.json of an earlier compile (undefined if there is none), or its problem. */
export type PreviousClusterJson =
  | { readonly json: unknown; readonly problem: null }
  | { readonly json: undefined; readonly problem: { readonly line: number; readonly message: string } };

const { address, port, fePorts, bePorts } = contract.definitions;

/** Checks only the ports, because an earlier release may have written everything else in another form. */
const PREVIOUS_PORTS_SCHEMA = {
  type: 'object',
  required: ['format', 'fe_ports', 'hosts'],
  properties: {
    format: { const: 1 },
    fe_ports: { $ref: '#/definitions/fePorts' },
    hosts: {
      type: 'array',
      items: {
        type: 'object',
        required: ['address', 'be'],
        properties: {
          address,
          be: {
            type: 'array',
            items: {
              type: 'object',
              required: ['index', 'ports'],
              properties: {
                index: { anyOf: [{ type: 'integer' }, { const: 'cn' }] },
                ports: { $ref: '#/definitions/bePorts' },
              },
            },
          },
        },
      },
    },
  },
  definitions: { port, fePorts, bePorts },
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
  validatePreviousPorts ??= compileSchema(PREVIOUS_PORTS_SCHEMA);
  if (validatePreviousPorts(json)) return { json, problem: null };
  const [first] = validatePreviousPorts.errors ?? [];
  const where = first?.instancePath ? `\`${first.instancePath}\`` : 'it';
  return {
    json: undefined,
    problem: { line: 1, message: `This is not what the compiler wrote: ${where} ${first?.message ?? 'is wrong'}.` },
  };
}

function notJsonProblem(text: string): { line: number; message: string } {
  const conflict = text.split('\n').findIndex(line => line.startsWith('<<<<<<< '));
  return conflict < 0
    ? { line: 1, message: 'This is not JSON.' }
    : { line: conflict + 1, message: 'There is an unresolved merge conflict here.' };
}
