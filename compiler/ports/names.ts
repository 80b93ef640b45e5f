import type { BeIndex, BePorts, FePorts } from '../contract/cluster-json.ts';
import { FE_PORTS_SCHEMA, schemaDefinitions } from '../schema/cluster-yaml.ts';

export type FePortName = keyof FePorts;
export type BePortName = keyof BePorts;

export const fePortNames = Object.keys(FE_PORTS_SCHEMA.properties) as FePortName[];
export const bePortNames = Object.keys(schemaDefinitions.ports.properties) as BePortName[];

/** The words for a BE of a host in messages: `BE 0`, `the compute node`. */
export const beLabel = (index: BeIndex): string => (index === 'cn' ? 'the compute node' : `BE ${index}`);

/** Returns StarRocks' own default for a port, as the schema documents it. */
export const defaultPort = (name: FePortName | BePortName): number => schemaDefinitions[name].default;
