import { quoteCommand } from '../base/command-text.ts';
import { type ClusterYamlFinding, uniqueBy } from '../diagnostics/diagnostic.ts';
import { bePortNames, EPHEMERAL_PORT_RANGE, fePortNames, isEphemeralPort } from '../ports/names.ts';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import type { ConfLines } from '../schema/settings.ts';
import { integerValue, type Located } from '../source/node.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Ports that StarRocks opens only if a conf file says so (Config.java, config.h), by their names there. */
export type ConfPorts = Readonly<Record<string, Located<number>>>;

const FE_CONF_PORTS = ['https_port', 'arrow_flight_port', 'cloud_native_meta_port'];
const BE_CONF_PORTS = ['arrow_flight_port'];
const HTTPS_DEFAULT = 8443;

/** Returns the ports that an FE opens beside those of `defaults.ports`. */
export function confPortsOfFe(lines: ConfLines): ConfPorts {
  const written = portsAmong(lines, FE_CONF_PORTS);
  const https = lines.find(({ name }) => name === 'enable_https');
  const isHttpsOn = https?.value.kind === 'scalar' && https.value.value === true;
  if (!isHttpsOn || written['https_port'] !== undefined) return written;

  return { ...written, https_port: { value: HTTPS_DEFAULT, at: https.key } };
}

export const confPortsOfBe = (lines: ConfLines): ConfPorts => portsAmong(lines, BE_CONF_PORTS);

/** Returns the ports that the conf lines with these names open. It skips 0 and -1, which keep a port closed. */
const portsAmong = (lines: ConfLines, names: readonly string[]): ConfPorts =>
  Object.fromEntries(
    lines.flatMap(({ name, value }) => {
      const port = names.includes(name) ? integerValue(value) : undefined;
      return port === undefined || port.value < 1 || port.value > MAX_PORT
        ? []
        : [[name, port] as const];
    }),
  );

const MAX_PORT = 65_535;

/** Refuses a port setting in `fe_conf` or `be_conf` whose value is not a port number. */
export const checkConfPorts = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ fe_conf, be_conf }) => [
    ...checkPortValues(fe_conf, FE_CONF_PORTS),
    ...checkPortValues(be_conf, BE_CONF_PORTS),
  ]);

const checkPortValues = (lines: ConfLines, names: readonly string[]): ClusterYamlFinding[] =>
  lines.flatMap(({ name, value }): ClusterYamlFinding[] => {
    if (!names.includes(name)) return [];

    const port = integerValue(value)?.value;
    if (port !== undefined && port >= -1 && port <= MAX_PORT) return [];

    const message = `\`${name}\` is not a port.`;
    return [
      { code: 'E_RANGE', at: value.at, message, hint: `Write a number from 1 to ${MAX_PORT}.` },
    ];
  });

/** Warns of ports that Linux gives to outgoing connections: after a restart, a node may find its port taken. */
export function checkEphemeralPorts({
  fe_ports,
  hosts,
  monitoring,
  clients,
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const portGroups: Readonly<Record<string, Located<number> | undefined>>[] = [
    fe_ports,
    ...hosts.flatMap(({ fe_conf, be }) => [
      confPortsOfFe(fe_conf),
      ...be.flatMap(({ ports, conf }) => [ports, confPortsOfBe(conf)]),
    ]),
    monitoring?.ports ?? {},
    { port: clients?.port, http_port: clients?.http_port },
  ];

  const ephemeral = portGroups.flatMap(ports =>
    Object.entries(ports).flatMap(([name, port]) =>
      port !== undefined && isEphemeralPort(port.value) ? [[name, port] as const] : [],
    ),
  );
  // Report each written port once, because every host inherits the ports of `defaults`.
  const distinct = uniqueBy(ephemeral, ([, port]) => port.at.start);
  const [first] = distinct;
  if (first === undefined) return [];

  const names = [...new Set(distinct.map(([name, { value }]) => `\`${name}\` ${value}`))];
  const immutable = [
    ...new Set(distinct.flatMap(([name]) => (IMMUTABLE_PORTS.has(name) ? [`\`${name}\``] : []))),
  ];
  const [, firstPort] = first;
  return [
    {
      code: 'W_PORT_OF_CLIENTS',
      at: firstPort.at,
      message: `Linux gives the ports ${EPHEMERAL_PORT_RANGE} to outgoing connections, so a node may find its port taken when it starts: ${names.join(', ')}.`,
      hint: `Write lower ports before the first deploy${immutable.length === 0 ? '' : `: ${immutable.join(', ')} can never change later`}. For machines that run already, ${quoteCommand('doctor')} says how to reserve them.`,
    },
  ];
}

const IMMUTABLE_PORTS: ReadonlySet<string> = new Set(
  [...fePortNames, ...bePortNames].filter(
    name => schemaDefinitions[name]['x-edit'].class === 'immutable',
  ),
);
