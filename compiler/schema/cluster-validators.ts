/**
 * The validators that nearly every command needs. The bundle has their compiled code in place of this file, because
 * compiling it at each start would take a fifth of a `status`.
 */
import type { Options, ValidateFunction } from 'ajv';
import contract from '../contract/cluster-json.schema.json' with { type: 'json' };
import type { ClusterJson } from '../contract/cluster-json.ts';
import { compileSchema } from './compile-schema.ts';
import keys from './keys.json' with { type: 'json' };
import { ANNOTATION_KEYWORDS } from './keys.ts';

const { address, port, fePorts, bePorts } = contract.definitions;

/**
 * The schema for the cluster.json of the previous compile. It checks only the ports, because an earlier release may
 * have written everything else in another form.
 */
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

/** By the name of each function of this file: its schema, and the options of Ajv. */
export const CLUSTER_SCHEMAS = {
  clusterYamlValidator: [
    keys,
    { allErrors: true, verbose: true, allowUnionTypes: true, keywords: ANNOTATION_KEYWORDS },
  ],
  // A cluster.json of an earlier release can lack a timeout; `useDefaults` fills it in.
  clusterJsonValidator: [contract, { useDefaults: true }],
  previousPortsValidator: [PREVIOUS_PORTS_SCHEMA, {}],
} satisfies Record<string, [object, Options]>;

export const clusterYamlValidator = (): ValidateFunction =>
  compileSchema(...CLUSTER_SCHEMAS.clusterYamlValidator);

export const clusterJsonValidator = (): ValidateFunction<ClusterJson> =>
  compileSchema(...CLUSTER_SCHEMAS.clusterJsonValidator);

export const previousPortsValidator = (): ValidateFunction =>
  compileSchema(...CLUSTER_SCHEMAS.previousPortsValidator);
