import type { Finding } from '../diagnostics/finding.ts';
import { uniqueBy } from '../diagnostics/unique.ts';
import { CLIENT_PORTS, isClientPort } from '../ports/client-ports.ts';
import { bePortNames, fePortNames } from '../ports/names.ts';
import { definitions } from '../schema/cluster-yaml.ts';
import type { Placed } from '../source/span.ts';
import { confPortsOfBe, confPortsOfFe } from './conf-ports.ts';
import type { Draft } from './draft.ts';

/** Warns of ports that Linux gives to outgoing connections: after a restart, a node may find its port taken. */
export function checkClientPorts({ fe_ports, hosts, monitoring, clients }: Draft): Finding[] {
  const all: Readonly<Record<string, Placed<number> | undefined>>[] = [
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
      port !== undefined && isClientPort(port.value) ? [[name, port] as const] : [],
    ),
  );
  // All hosts have the ports of `defaults`.
  const once = uniqueBy(wrong, ([, port]) => port.at.start);
  const [first] = once;
  if (first === undefined) return [];
  const names = [...new Set(once.map(([name, { value }]) => `\`${name}\` ${value}`))];
  const fixed = [...new Set(once.flatMap(([name]) => (forEver.has(name) ? [`\`${name}\``] : [])))];
  return [
    {
      code: 'W_PORT_OF_CLIENTS',
      at: first[1].at,
      message: `Linux gives the ports ${CLIENT_PORTS} to outgoing connections, so a node may find its port taken when it starts: ${names.join(', ')}.`,
      hint: `Write lower ports before the first deploy${fixed.length === 0 ? '' : `: ${fixed.join(', ')} can never change later`}. For machines that run already, \`npm run doctor\` says how to reserve them.`,
    },
  ];
}

const forEver: ReadonlySet<string> = new Set(
  [...fePortNames, ...bePortNames].filter(name => definitions[name]['x-edit'].class === 'immutable'),
);
