import type { BeIndex } from '../contract/cluster-json.ts';
import type { BePorts, FePorts } from '../schema/cluster-yaml.ts';
import { FE_PORTS_SCHEMA, schemaDefinitions } from '../schema/cluster-yaml.ts';

export type FePortName = keyof FePorts;
export type BePortName = keyof BePorts;

export const fePortNames = Object.keys(FE_PORTS_SCHEMA.properties) as FePortName[];
export const bePortNames = Object.keys(schemaDefinitions.ports.properties) as BePortName[];

/** The words for a BE of a host in messages: `BE 0`, `the compute node`. */
export const beDisplayName = (index: BeIndex): string =>
  index === 'cn' ? 'the compute node' : `BE ${index}`;

/** Returns StarRocks' own default for a port, as the schema documents it. */
export const defaultPort = (name: FePortName | BePortName): number =>
  schemaDefinitions[name].default;

/** Linux's default range for the ports of outgoing connections (net.ipv4.ip_local_port_range). */
const FIRST_EPHEMERAL_PORT = 32_768;
const LAST_EPHEMERAL_PORT = 60_999;

/** Whether an outgoing connection may be using the port when a node starts. */
export const isEphemeralPort = (port: number): boolean =>
  port >= FIRST_EPHEMERAL_PORT && port <= LAST_EPHEMERAL_PORT;

export const EPHEMERAL_PORT_RANGE = `${FIRST_EPHEMERAL_PORT} to ${LAST_EPHEMERAL_PORT}`;
