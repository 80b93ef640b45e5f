import type { definitions, keys } from './cluster-yaml.ts';
import type { Example, Resolved } from './settings.ts';

type Scalar = string | number | boolean;
type Default<N> = N extends { readonly default: infer D } ? D : never;

/** The type of a value as people write it in cluster.yaml, with every key optional. */
type Written<N> = N extends { readonly additionalProperties: { readonly type: infer T } }
  ? Record<string, T extends string ? string : Scalar>
  : N extends { readonly properties: infer P }
    ? { [K in keyof P]?: Written<Resolved<P[K], K>> } | Extract<Example<N> | Default<N>, Scalar>
    : N extends { readonly items: infer I }
      ? Written<I>[]
      : Example<N>;

export type Defaults = Written<typeof definitions.defaults>;
/** The long form of a host. */
export type HostEntry = Exclude<Written<typeof definitions.host>, string> & { address: string };
export type BePorts = Written<typeof definitions.ports>;
export type StorageFolder = Written<typeof definitions.storage.items> & { path: string };
export type Instance = Omit<Written<typeof definitions.be.properties.instances.items>, 'storage'> & {
  storage?: StorageFolder[];
};
export type SharedData = Written<typeof keys.shared_data>;
