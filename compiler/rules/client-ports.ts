import type { SourceFinding } from '../diagnostics/finding.ts';
import { uniqueBy } from '../diagnostics/unique.ts';
import { EPHEMERAL_PORT_RANGE, isEphemeralPort } from '../ports/client-ports.ts';
import { bePortNames, fePortNames } from '../ports/names.ts';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import type { Located } from '../source/span.ts';
import { confPortsOfBe, confPortsOfFe } from './conf-ports.ts';
import type { ClusterDraft } from './draft.ts';

/** Warns of ports that Linux gives to outgoing connections: after a restart, a node may find its port taken. */
export function checkEphemeralPorts({ fe_ports, hosts, monitoring, clients }: ClusterDraft): SourceFinding[] {
  const all: Readonly<Record<string, Located<number> | undefined>>[] = [
    fe_ports,
    ...hosts.flatMap(({ fe_conf, be }) => [
      confPortsOfFe(fe_conf),
      ...be.flatMap(({ ports, conf }) => [ports, confPortsOfBe(conf)]),
    ]),
    monitoring?.ports ?? {},
    { port: clients?.port, http_port: clients?.http_port },
  ];
  const wrong = all.flatMap(ports =>
    Object.entries(ports).flatMap(([name, port]) =>
      port !== undefined && isEphemeralPort(port.value) ? [[name, port] as const] : [],
    ),
  );
  // All hosts have the ports of `defaults`.
  const once = uniqueBy(wrong, ([, port]) => port.at.start);
  const [first] = once;
  if (first === undefined) return [];
  const names = [...new Set(once.map(([name, { value }]) => `\`${name}\` ${value}`))];
  const fixed = [...new Set(once.flatMap(([name]) => (IMMUTABLE_PORTS.has(name) ? [`\`${name}\``] : [])))];
  return [
    {
      code: 'W_PORT_OF_CLIENTS',
      at: first[1].at,
      message: `Linux gives the ports ${EPHEMERAL_PORT_RANGE} to outgoing connections, so a node may find its port taken when it starts: ${names.join(', ')}.`,
      hint: `Write lower ports before the first deploy${fixed.length === 0 ? '' : `: ${fixed.join(', ')} can never change later`}. For machines that run already, \`npm run doctor\` says how to reserve them.`,
    },
  ];
}

const IMMUTABLE_PORTS: ReadonlySet<string> = new Set(
  [...fePortNames, ...bePortNames].filter(name => schemaDefinitions[name]['x-edit'].class === 'immutable'),
);
