import { capitalize } from '../base/message-text.ts';
import type { BeIndex } from '../contract/cluster-json.ts';
import { jsonArrayField, jsonField } from '../contract/read-cluster-json.ts';
import { type ClusterYamlFinding, uniqueBy } from '../diagnostics/diagnostic.ts';
import type { BePorts, FePorts } from '../schema/cluster-yaml.ts';
import type { Located, Span } from '../source/node.ts';
import {
  type BePortName,
  beDisplayName,
  bePortNames,
  defaultPort,
  type FePortName,
  fePortNames,
  isEphemeralPort,
} from './names.ts';

/** The input of port allocation: the ports that cluster.yaml sets explicitly, without any defaults filled in. */
export interface PortRequest {
  readonly fe: Partial<Record<FePortName, Located<number> | undefined>>;
  readonly hosts: readonly HostRequest[];
}

interface HostRequest {
  readonly address: string;
  readonly at: Span;
  readonly carriesFe: boolean;
  /** Ports that only fe.conf opens, by name. */
  readonly fe_conf_ports: Readonly<Record<string, Located<number>>>;
  /** Ports of Prometheus, Alertmanager and Grafana by name; empty on a host without them. */
  readonly monitoring_ports: Readonly<Record<string, Located<number>>>;
  /** Ports of HAProxy by name; empty on a host without it. */
  readonly proxy_ports: Readonly<Record<string, Located<number>>>;
  readonly be: readonly InstanceRequest[];
}

interface InstanceRequest {
  readonly index: BeIndex;
  readonly at: Span;
  readonly ports: Partial<Record<BePortName, Located<number> | undefined>>;
  /** Ports that only be.conf opens, by name. */
  readonly conf_ports: Readonly<Record<string, Located<number>>>;
}

export interface AllocatedPorts {
  readonly fe: FePorts;
  /** The ports of each BE, indexed first by host and then by BE, both in the order of the request. */
  readonly be: readonly (readonly BePorts[])[];
  readonly findings: readonly ClusterYamlFinding[];
}

/** A port of a machine, and the service that uses it. */
interface PortClaim {
  readonly port: number;
  /** The name of the port's setting in the conf file, such as `be_port`. */
  readonly settingName: string;
  /** The service that uses the port, as messages name it: `the FE` or `BE 1`. */
  readonly serviceLabel: string;
  readonly origin: 'written' | 'allocated' | 'default';
  readonly at: Span;
}

/**
 * Gives every FE and BE its ports: those in cluster.yaml, else those that it had before, else StarRocks' defaults. If
 * two services want the same port, only a BE port that was never assigned before moves, to the next free one. Every
 * other collision is an error. The result is stable: with this answer as `previous`, the next answer is the same, even
 * with fewer instances.
 */
export function allocatePorts(request: PortRequest, previous: PreviousPorts): AllocatedPorts {
  const findings: ClusterYamlFinding[] = [];
  const fe = portsOfFes(request, previous);
  const be = request.hosts.map(host => allocateHost(host, fe, previous, findings));

  const firstFeHost = request.hosts.find(({ carriesFe }) => carriesFe);
  if (firstFeHost !== undefined) findings.push(...collisionsOfFes(fe, firstFeHost));

  return { fe: portsByName(fe, fePortNames), be, findings: distinct(findings) };
}

type FePortClaim = Omit<PortClaim, 'at'> & {
  readonly settingName: FePortName;
  readonly at: Span | null;
};

function portsOfFes(request: PortRequest, previous: PreviousPorts): FePortClaim[] {
  return fePortNames.map(name => {
    const setting = { settingName: name, serviceLabel: 'the FE' };
    const written = request.fe[name];
    const allocated = previous.fe[name];

    if (written !== undefined)
      return { ...setting, port: written.value, origin: 'written', at: written.at };
    if (allocated !== undefined)
      return { ...setting, port: allocated, origin: 'allocated', at: null };
    return { ...setting, port: defaultPort(name), origin: 'default', at: null };
  });
}

/** Reports collisions among the FE's own ports for one host only, because they are the same on every host. */
function collisionsOfFes(
  fe: readonly FePortClaim[],
  { address, at }: HostRequest,
): ClusterYamlFinding[] {
  const claims = fe.map((claim): PortClaim => ({ ...claim, at: claim.at ?? at }));
  return claims.flatMap((claim, index) => {
    const earlier = claims.slice(0, index).find(({ port }) => port === claim.port);
    return earlier === undefined ? [] : [collision(address, earlier, claim)];
  });
}

/** Keeps the first of several equal findings, because a port in `defaults` causes the same collision on every host. */
const distinct = (findings: readonly ClusterYamlFinding[]): ClusterYamlFinding[] =>
  uniqueBy(
    findings,
    ({ code, at, message }) => `${code} ${at.start} ${message.replace(/^On \S+ /, '')}`,
  );

function allocateHost(
  host: HostRequest,
  fe: readonly FePortClaim[],
  previous: PreviousPorts,
  findings: ClusterYamlFinding[],
): BePorts[] {
  const fixedClaims = host.be.map(instance => fixedPorts(host.address, instance, previous));
  const taken = new Map<number, PortClaim>();

  for (const claim of immovableClaims(host, fe, fixedClaims.flat())) {
    const holder = taken.get(claim.port);
    if (holder === undefined) taken.set(claim.port, claim);
    else if (!isStandardFePort(holder) || !isStandardFePort(claim))
      findings.push(collision(host.address, holder, claim));
  }

  // A new BE avoids the FE ports even on a machine without an FE, because the machine may get one later.
  const avoided = new Set(fe.map(({ port }) => port));
  return host.be.map((instance, position) => {
    const fixed = fixedClaims[position] ?? [];
    const missingNames = bePortNames.filter(
      name => !fixed.some(({ settingName }) => settingName === name),
    );
    const chosen = missingNames.map(name => claimFreePort(instance, name, taken, avoided));

    const moved = chosen.filter(({ settingName, port }) => port !== defaultPort(settingName));
    if (moved.length > 0) findings.push(movedPortsNotice(host.address, instance, moved));
    return portsByName([...fixed, ...chosen], bePortNames);
  });
}

/**
 * Returns the ports of a machine that the compiler may not move. Of two claims on one port, the earlier gets it.
 * @param backendClaims the ports of its BEs that are written in cluster.yaml, or were allocated before
 */
function immovableClaims(
  host: HostRequest,
  fe: readonly FePortClaim[],
  backendClaims: readonly PortClaim[],
): PortClaim[] {
  const standardFeClaims = fe.map(claim => ({ ...claim, at: claim.at ?? host.at }));
  const feClaims = host.carriesFe
    ? [...standardFeClaims, ...confClaims(host.fe_conf_ports, 'the FE')]
    : [];

  return [
    ...feClaims,
    ...confClaims(host.monitoring_ports, '`monitoring`'),
    ...confClaims(host.proxy_ports, '`clients`'),
    ...host.be.flatMap(({ index, conf_ports }) => confClaims(conf_ports, beDisplayName(index))),
    ...backendClaims.filter(({ origin }) => origin === 'written'),
    ...backendClaims.filter(({ origin }) => origin === 'allocated'),
  ];
}

/** Gives a BE the default port or the next free one, and adds that port to `taken`. */
function claimFreePort(
  { index, at }: InstanceRequest,
  settingName: BePortName,
  taken: Map<number, PortClaim>,
  avoided: ReadonlySet<number>,
): PortClaim & { readonly settingName: BePortName } {
  let port = defaultPort(settingName);
  while (taken.has(port) || avoided.has(port) || isEphemeralPort(port)) port += 1;

  const claim = {
    port,
    settingName,
    serviceLabel: beDisplayName(index),
    origin: 'default',
    at,
  } as const;
  taken.set(port, claim);
  return claim;
}

/** Whether the claim is one of the FE's standard ports. `collisionsOfFes` reports collisions among those. */
const isStandardFePort = ({ serviceLabel, settingName }: PortClaim): boolean =>
  serviceLabel === 'the FE' && fePortNames.some(port => port === settingName);

const confClaims = (ports: InstanceRequest['conf_ports'], owner: string): PortClaim[] =>
  Object.entries(ports).map(([name, { value, at }]) => ({
    port: value,
    settingName: name,
    serviceLabel: owner,
    origin: 'written',
    at,
  }));

function fixedPorts(
  address: string,
  instance: InstanceRequest,
  previous: PreviousPorts,
): PortClaim[] {
  const before = previous.beByInstanceKey.get(beInstanceKey(address, instance.index)) ?? {};

  return bePortNames.flatMap((name): PortClaim[] => {
    const setting = { settingName: name, serviceLabel: beDisplayName(instance.index) };
    const written = instance.ports[name];
    const allocated = before[name];

    if (written !== undefined)
      return [{ ...setting, port: written.value, origin: 'written', at: written.at }];
    if (allocated !== undefined)
      return [{ ...setting, port: allocated, origin: 'allocated', at: instance.at }];
    return [];
  });
}

function portsByName<Name extends FePortName | BePortName>(
  claims: readonly { readonly settingName: string; readonly port: number }[],
  names: readonly Name[],
): Record<Name, number> {
  const byName = new Map<string, number>(
    claims.map(({ settingName, port }) => [settingName, port]),
  );
  return Object.fromEntries(
    names.map(name => [name, byName.get(name) ?? defaultPort(name)]),
  ) as Record<Name, number>;
}

const ORIGIN_TEXTS = {
  written: '',
  allocated: ', as allocated before',
  default: ', the default',
} as const;

function collision(address: string, first: PortClaim, second: PortClaim): ClusterYamlFinding {
  // Report the error at a port that is written in cluster.yaml, because the user can change it there. If both ports are
  // written, choose the later one.
  const blamesFirst =
    first.origin === 'written' && (second.origin !== 'written' || first.at.start > second.at.start);
  const culprit = blamesFirst ? first : second;
  const rival = blamesFirst ? second : first;

  return {
    code: 'E_PORT_COLLISION',
    at: culprit.at,
    message: `On ${address}, ${describeClaim(culprit)}, and so is ${settingLabel(rival)}${ORIGIN_TEXTS[rival.origin]}.`,
    hint: collisionHint(culprit, rival),
    related: [{ at: rival.at, message: describeClaim(rival) }],
  };
}

const settingLabel = ({ settingName, serviceLabel }: PortClaim): string =>
  `\`${settingName}\` of ${serviceLabel}`;

const describeClaim = (claim: PortClaim): string =>
  `${settingLabel(claim)} is ${claim.port}${ORIGIN_TEXTS[claim.origin]}`;

function collisionHint(culprit: PortClaim, { at, port }: PortClaim): string {
  const name = `\`${culprit.settingName}\``;
  if (culprit.origin !== 'written')
    return `Give one of them another port: write ${name} under \`ports\`.`;
  // Both ports come from the same line of `be_conf`, which applies to several BE instances.
  if (culprit.at === at)
    return `Give each instance a port of its own: \`be: { instances: [{}, { be_conf: { ${culprit.settingName}: ${port + 1} } }] }\`.`;
  return 'Give one of them another port.';
}

function movedPortsNotice(
  address: string,
  { index, at }: InstanceRequest,
  moved: readonly PortClaim[],
): ClusterYamlFinding {
  const ports = moved.map(({ settingName, port }) => `\`${settingName}\` ${port}`).join(', ');
  return {
    code: 'N_PORT_MOVED',
    at,
    message: `${capitalize(beDisplayName(index))} of ${address} gets ${ports}: the default is taken.`,
    hint: 'generated/cluster.json keeps the ports from now on; to choose others, write them under `ports`.',
  };
}

/** The ports that the previous cluster.json assigned. */
interface PreviousPorts {
  readonly fe: Partial<FePorts>;
  /** Keyed by `beInstanceKey`. */
  readonly beByInstanceKey: ReadonlyMap<string, Partial<BePorts>>;
}

const beInstanceKey = (address: string, index: BeIndex): string => `${address}/${index}`;

/**
 * Reads the ports from a previous cluster.json of any release, and ignores everything that is not a valid port.
 * @param previous parsed JSON, or undefined if there is none
 * @param options.wasNeverDeployed true if these ports were never deployed; then only BEs that share a machine keep theirs
 */
export function readPreviousPorts(
  previous: unknown,
  { wasNeverDeployed = false }: { readonly wasNeverDeployed?: boolean } = {},
): PreviousPorts {
  const be = new Map<string, Partial<BePorts>>();

  for (const host of jsonArrayField(previous, 'hosts')) {
    const address = jsonField(host, 'address');
    const services = jsonArrayField(host, 'be');
    if (wasNeverDeployed && services.length < 2) continue;

    for (const service of services) {
      const index = jsonField(service, 'index');
      if (typeof address !== 'string' || (typeof index !== 'number' && index !== 'cn')) continue;
      be.set(beInstanceKey(address, index), portsOf(jsonField(service, 'ports'), bePortNames));
    }
  }

  const fe = wasNeverDeployed ? {} : portsOf(jsonField(previous, 'fe_ports'), fePortNames);
  return { fe, beByInstanceKey: be };
}

function portsOf<Name extends keyof FePorts | BePortName>(
  value: unknown,
  names: readonly Name[],
): Partial<Record<Name, number>> {
  const ports: Partial<Record<Name, number>> = {};
  for (const name of names) {
    const port = jsonField(value, name);
    const isValid =
      typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= 65535;
    if (isValid) ports[name] = port;
  }
  return ports;
}
