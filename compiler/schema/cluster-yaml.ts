import schema from './keys.json' with { type: 'json' };
import type {
  ResolvedSchema,
  TypeInferredFromSchemaExamples,
  ValuesWithDefaults,
} from './settings.ts';

export const { definitions: schemaDefinitions, properties: topLevelSchemas } = schema;

const { hosts, defaults, shared_data, backup, monitoring, clients, ...ofCluster } = topLevelSchemas;
const { fe, be, cn, ports, ...ofHosts } = schemaDefinitions.defaults.properties;
const { maintenance, disks_lost, ssh, address } = schemaDefinitions.host.properties;
const { storage, mem_limit, cpuset, memory_nodes } = schemaDefinitions.be.properties;
const { http_port, rpc_port, query_port, edit_log_port } = schemaDefinitions;

/** The settings of every cluster, apart from its machines. */
export const CLUSTER_SCHEMA = { properties: ofCluster };
/** The settings of a machine, apart from its services and their ports. */
export const HOST_SCHEMA = { properties: { ...ofHosts, maintenance, disks_lost, ssh } };
/** The schema of the keys that are read from a host's own entry, rather than from `defaults`. */
export const HOST_ONLY_SCHEMA = { properties: { maintenance, disks_lost, ssh, address } };
/** The settings that each BE of a machine can have. */
export const BE_SCHEMA = { properties: { storage, mem_limit, cpuset, memory_nodes } };
export const FE_PORTS_SCHEMA = { properties: { http_port, rpc_port, query_port, edit_log_port } };

export type ClusterValues = ValuesWithDefaults<typeof CLUSTER_SCHEMA>;
export type HostValues = ValuesWithDefaults<typeof HOST_SCHEMA>;
export type BePorts = ValuesWithDefaults<typeof schemaDefinitions.ports>;
export type FePorts = ValuesWithDefaults<typeof FE_PORTS_SCHEMA>;
export type SharedDataValues = ValuesWithDefaults<typeof shared_data>;
export type BackupValues = ValuesWithDefaults<typeof backup>;
export type MonitoringValues = ValuesWithDefaults<typeof monitoring>;
export type ClientsValues = ValuesWithDefaults<typeof clients>;

type Scalar = string | number | boolean;
type Default<N> = N extends { readonly default: infer D } ? D : never;

/** The type of a value as people write it in cluster.yaml, with every key optional. */
type AsWritten<N> = N extends { readonly additionalProperties: { readonly type: infer T } }
  ? Record<string, T extends string ? string : Scalar>
  : N extends { readonly properties: infer P }
    ?
        | { [K in keyof P]?: AsWritten<ResolvedSchema<P[K], K>> }
        | Extract<TypeInferredFromSchemaExamples<N> | Default<N>, Scalar>
    : N extends { readonly items: infer I }
      ? AsWritten<I>[]
      : TypeInferredFromSchemaExamples<N>;

/** An entry of `hosts` that is written as a mapping rather than as a bare address. */
export type HostYamlInput = Exclude<AsWritten<typeof schemaDefinitions.host>, string> & {
  address: string;
};
export type BePortsYamlInput = AsWritten<typeof schemaDefinitions.ports>;
export type StorageFolderYamlInput = AsWritten<typeof schemaDefinitions.storage.items> & {
  path: string;
};
export type BeInstanceYamlInput = Omit<
  AsWritten<typeof schemaDefinitions.be.properties.instances.items>,
  'storage'
> & {
  storage?: StorageFolderYamlInput[];
};
export type SharedDataYamlInput = AsWritten<typeof topLevelSchemas.shared_data>;
