import type { schemaDefinitions, topLevelSchemas } from './cluster-yaml.ts';
import type { ExampleType, ResolvedSchema } from './settings.ts';

type Scalar = string | number | boolean;
type Default<N> = N extends { readonly default: infer D } ? D : never;

/** The type of a value as people write it in cluster.yaml, with every key optional. */
type AsWritten<N> = N extends { readonly additionalProperties: { readonly type: infer T } }
  ? Record<string, T extends string ? string : Scalar>
  : N extends { readonly properties: infer P }
    ? { [K in keyof P]?: AsWritten<ResolvedSchema<P[K], K>> } | Extract<ExampleType<N> | Default<N>, Scalar>
    : N extends { readonly items: infer I }
      ? AsWritten<I>[]
      : ExampleType<N>;

export type WrittenDefaults = AsWritten<typeof schemaDefinitions.defaults>;
/** The long form of a host. */
export type WrittenHost = Exclude<AsWritten<typeof schemaDefinitions.host>, string> & { address: string };
export type WrittenBePorts = AsWritten<typeof schemaDefinitions.ports>;
export type WrittenStorageFolder = AsWritten<typeof schemaDefinitions.storage.items> & { path: string };
export type WrittenBeInstance = Omit<AsWritten<typeof schemaDefinitions.be.properties.instances.items>, 'storage'> & {
  storage?: WrittenStorageFolder[];
};
export type WrittenSharedData = AsWritten<typeof topLevelSchemas.shared_data>;
