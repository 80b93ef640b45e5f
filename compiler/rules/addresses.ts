import { quoteCommand } from '../base/command-text.ts';
import {
  isHostName,
  isHostNameRatherThanIp,
  isIpv4,
  isIpv6,
  parseIpv4,
  shortIpv6,
  splitPort,
} from '../contract/address.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import type { Located, Span } from '../source/node.ts';
import type { UnvalidatedCluster, UnvalidatedHost } from './unvalidated-cluster.ts';

/**
 * Checks that each address is the IP address or the name of a machine and occurs once, because it is the identity of a
 * node. Names are allowed only if all hosts have one, and so are IPv6 and loopback addresses.
 */
export function checkHostAddresses(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const addresses = draft.hosts.flatMap(({ address }) => address ?? []);
  const master = draft.master_host === undefined ? [] : [draft.master_host];
  const malformed = [...addresses, ...master].flatMap(checkMachineAddress);

  return [
    ...malformed,
    ...checkDuplicates(addresses),
    ...checkMixedKinds([...addresses, ...master]),
    ...checkLoopbackAmongOthers(addresses),
  ];
}

/** Names that the resolver reads as a numeric address or as localhost, so no machine can be reached by them. */
const NOT_A_MACHINE_NAME = /(^|\.)(\d+|0x[0-9a-f]*|localhost)$/i;

/** Short forms of IPv6 addresses at which no machine reaches a node. */
const UNUSABLE_IPV6: readonly (readonly [start: RegExp, why: string])[] = [
  [/^::1$/, 'is the address by which each machine refers to itself'],
  [
    /^::ffff:[^:]+:[^:]+$/,
    'is an IPv4 address in the form of IPv6, which StarRocks does not find on a machine',
  ],
  [/^[\da-f]{0,2}:/, 'is a reserved address'],
  // StarRocks skips link-local addresses in NetUtils.getHosts.
  [/^fe[89ab].:/, 'is a link-local address, which StarRocks does not use'],
  [/^ff..:/, 'is a multicast address'],
  [/::$/, 'is the address of a network'],
];

const REACHABLE_ADDRESS_HINT = 'Write the address under which the other machines reach this one.';
const ONE_ENTRY_EACH_HINT = 'Write the address of each machine in an entry of its own.';
const NO_PORT_HINT = 'Write the address alone; the SSH port goes into `ssh: { port: … }`.';

/** Whether one machine can reach another by this text: an IPv4 address, a short-form IPv6 address, or a host name. */
export const isMachineAddress = (text: string): boolean =>
  isIpv4(text) ||
  (shortIpv6(text) === text && !UNUSABLE_IPV6.some(([start]) => start.test(text))) ||
  (isHostName(text) &&
    !NOT_A_MACHINE_NAME.test(text) &&
    expandAddressRange(text) === undefined &&
    correctAddressTypo(text) === undefined);

/** True if every host has a valid address. Otherwise rules cannot tell which machines the cluster has. */
export const allAddressesValid = (hosts: readonly UnvalidatedHost[]): boolean =>
  hosts.every(({ address }) => address !== undefined && isMachineAddress(address.value));

/** True if no entry is a range or a list of addresses. Otherwise rules cannot count the machines. */
export const hasNoAddressRanges = (hosts: readonly UnvalidatedHost[]): boolean =>
  hosts.every(
    ({ address }) => address === undefined || expandAddressRange(address.value) === undefined,
  );

export const isLoopback = (text: string): boolean => parseIpv4(text)?.[0] === 127;

/**
 * Refuses an SSH server that has only digits and dots but is not a valid IPv4 address. A resolver would read
 * `192.168.1` or `192.168.001.012` as the address of an unintended machine.
 */
export const checkMalformedIpv4Server = (
  server: Located<string> | undefined,
): ClusterYamlFinding[] =>
  server !== undefined && /^[\d.]+$/.test(server.value) && !isIpv4(server.value)
    ? checkMachineAddress(server)
    : [];

/** Refuses everything that cannot be the address or the name of a machine. */
export function checkMachineAddress({ value, at }: Located<string>): ClusterYamlFinding[] {
  const octets = parseIpv4(value);
  if (octets !== undefined) return checkReservedIpv4(octets, value, at);
  if (isMachineAddress(value)) return [];

  const refuse = (
    code: ClusterYamlFinding['code'],
    message: string,
    hint: string,
  ): ClusterYamlFinding[] => [{ code, at, message, hint }];

  const listed = expandAddressRange(value);
  if (listed !== undefined) {
    const entries = listed.slice(0, 3).map(address => `\`- ${address}\``);
    const noun = isHostNameRatherThanIp(listed[0] ?? '') ? 'names' : 'addresses';
    return refuse(
      'E_ADDRESS',
      `\`${value.slice(0, 60)}\` is ${listed.length} ${noun}, but each machine needs its own entry.`,
      `Write ${entries.join(', ')}${listed.length > 3 ? ' and so on' : ''}, each on a line: ${quoteCommand('format')} does it.`,
    );
  }

  const [, user, machine = ''] = /^([\w.-]+)@(.+)$/.exec(value) ?? [];
  if (user !== undefined && isMachineAddress(machine))
    return refuse(
      'E_ADDRESS',
      `\`${value.slice(0, 60)}\` contains a user name.`,
      `Write ${machine}, and ${user} as \`ssh.user\`.`,
    );

  const typo = correctAddressTypo(value);
  if (typo !== undefined)
    return refuse(
      'E_ADDRESS',
      `\`${value.slice(0, 60)}\` ${typo.typoDescription}.`,
      `Write ${typo.address}.`,
    );

  if (value.endsWith('.') && isMachineAddress(value.slice(0, -1)))
    return refuse(
      'E_ADDRESS',
      `\`${value.slice(0, 60)}\` ends with a dot.`,
      `Write \`${value.slice(0, -1)}\`.`,
    );

  if (/^\d+(\.\d+){3}\/\d+$/.test(value))
    return refuse(
      'E_ADDRESS',
      `\`${value}\` is a network, not the address of a machine.`,
      ONE_ENTRY_EACH_HINT,
    );
  if (/^[\w.-]+:\d+$/.test(value))
    return refuse('E_ADDRESS', `\`${value}\` contains a port.`, NO_PORT_HINT);
  if (/^\[?[\da-f]{0,4}:[\da-f]{0,4}:/i.test(value)) return explainBadIpv6(value, at);

  if (/^[\d.]+$/.test(value))
    return refuse(
      'E_ADDRESS',
      `\`${value}\` is not an IPv4 address.`,
      'Write four numbers from 0 to 255 with dots between them and no leading zeros, such as 192.168.1.10.',
    );
  if (/^localhost$/i.test(value))
    return refuse(
      'E_ADDRESS_LOOPBACK',
      `\`${value}\` is the name by which each machine refers to itself.`,
      REACHABLE_ADDRESS_HINT,
    );

  return refuse(
    'E_ADDRESS',
    `\`${value.slice(0, 60)}\` is neither an IP address nor a host name.`,
    'Write one address such as 192.168.1.10, or one name such as db-1.internal.',
  );
}

type Octets = readonly [number, number, number, number];

/** Returns why no machine can have this IPv4 address, or undefined if a machine can. */
function whyIpv4IsReserved([first, , , last]: Octets): string | undefined {
  if (first === 0) return 'means “any address”';
  if (first >= 240) return 'is a broadcast or reserved address';
  if (first >= 224) return 'is a multicast address';
  if (last === 0) return 'is the address of a network';
  if (last === 255) return 'is a broadcast address';
  return undefined;
}

function checkReservedIpv4(octets: Octets, value: string, at: Span): ClusterYamlFinding[] {
  const why = whyIpv4IsReserved(octets);
  if (why === undefined) return [];

  return [
    {
      code: 'E_ADDRESS_RESERVED',
      at,
      message: `\`${value}\` ${why}, not the address of a machine.`,
      hint: REACHABLE_ADDRESS_HINT,
    },
  ];
}

/** Explains a text that looks like an IPv6 address, and is not the short form of one that a machine can have. */
function explainBadIpv6(value: string, at: Span): ClusterYamlFinding[] {
  const { host, port } = splitPort(value);
  // Strip the brackets, and a zone (`%eth0`) or network prefix (`/64`) after the address.
  const short = shortIpv6(host.replaceAll(/^\[|[%/].*|\]$/g, ''));
  const refuse = (
    code: ClusterYamlFinding['code'],
    why: string,
    hint: string,
  ): ClusterYamlFinding[] => [{ code, at, message: `\`${value.slice(0, 60)}\` ${why}.`, hint }];

  if (short === undefined)
    return refuse(
      'E_ADDRESS',
      'is not one IPv6 address',
      'Write each machine on a line, as `ip -6 address` shows it, such as fd00::10.',
    );

  const why = UNUSABLE_IPV6.find(([start]) => start.test(short))?.[1];
  if (why !== undefined) return refuse('E_ADDRESS_RESERVED', why, REACHABLE_ADDRESS_HINT);

  if (/\/\d+$/.test(value) && !value.includes('%'))
    return refuse('E_ADDRESS', 'is a network, not the address of a machine', ONE_ENTRY_EACH_HINT);

  return port === undefined
    ? refuse('E_ADDRESS', 'is more than an address', `Write ${short}.`)
    : refuse('E_ADDRESS', 'contains a port', NO_PORT_HINT);
}

const IP_VERSION_NAMES = { ipv4: 'IPv4', ipv6: 'IPv6' } as const;

/** Returns the kind of an address. All machines of a cluster must have the same kind. */
export function addressKind(address: string): 'name' | 'ipv4' | 'ipv6' {
  if (isHostNameRatherThanIp(address)) return 'name';
  return isIpv6(address) ? 'ipv6' : 'ipv4';
}

/**
 * Refuses a mix of names, IPv4 and IPv6, and reports the addresses that are in the minority. StarRocks would register a
 * machine by name or by address depending on the leader, and an FE does not start if it is registered the other way. A
 * node also listens and resolves names only for the IP version of its own address.
 */
function checkMixedKinds(addresses: readonly Located<string>[]): ClusterYamlFinding[] {
  const valid = addresses.filter(({ value }) => isMachineAddress(value));
  const count = (kind: string): number =>
    valid.filter(({ value }) => addressKind(value) === kind).length;
  const [majorityKind = 'ipv4'] = (['ipv4', 'ipv6', 'name'] as const).toSorted(
    (a, b) => count(b) - count(a),
  );
  const minority = valid.filter(({ value }) => addressKind(value) !== majorityKind);

  return minority.map(({ value, at }): ClusterYamlFinding => {
    if (majorityKind === 'name')
      return {
        code: 'E_ADDRESS_NAME',
        at,
        message: `${value} is an address, but the other machines have host names.`,
        hint: 'Write its name here, as `SHOW FRONTENDS` or `SHOW BACKENDS` has it in the column `IP`.',
      };

    const version = IP_VERSION_NAMES[majorityKind];
    const advice = `Write its ${version} address here, and \`ssh: { ssh_host: ${value} }\` if it is reached`;
    const kind = addressKind(value);
    return kind === 'name'
      ? {
          code: 'E_ADDRESS_NAME',
          at,
          message: `\`${value}\` is a host name, but the other machines have addresses.`,
          hint: `${advice} by name.`,
        }
      : {
          code: 'E_ADDRESS_IPV6',
          at,
          message: `${value} is an ${IP_VERSION_NAMES[kind]} address, but the other machines have ${version} addresses.`,
          hint: `${advice} there.`,
        };
  });
}

function checkDuplicates(addresses: readonly Located<string>[]): ClusterYamlFinding[] {
  const firstPlaces = new Map<string, Span>();
  return addresses.flatMap(({ value, at }): ClusterYamlFinding[] => {
    const firstPlace = firstPlaces.get(value.toLowerCase());
    if (firstPlace === undefined) {
      firstPlaces.set(value.toLowerCase(), at);
      return [];
    }

    return [
      {
        code: 'E_ADDRESS_DUPLICATE',
        at,
        message: `${value} is written twice, but each machine is one entry with at most one FE.`,
        hint: 'Delete one of the two. For more BEs on one machine, write `be: { count: 2 }`.',
        related: [{ at: firstPlace, message: 'first written here' }],
      },
    ];
  });
}

function checkLoopbackAmongOthers(addresses: readonly Located<string>[]): ClusterYamlFinding[] {
  const valid = addresses.filter(({ value }) => isIpv4(value));
  const loopback = valid.filter(({ value }) => isLoopback(value));
  if (loopback.length === 0 || loopback.length === valid.length) return [];

  return loopback.map(({ value, at }) => ({
    code: 'E_ADDRESS_LOOPBACK',
    at,
    message: `${value} is a loopback address, which no other machine can reach.`,
    hint: 'Write the address of the machine in your network; loopback is for a sandbox in which all hosts are loopback.',
  }));
}

/** A number up to 255. */
const OCTET = '(?:25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';

const FIRST_THREE_OCTETS = `(${OCTET}\\.${OCTET}\\.${OCTET}\\.)`;

/** The longest text that is searched for a mistyped address, including any text around it. */
const MAX_ADDRESS_TEXT = 200;

/** Ranges such as `10-12`, `10~12`, `[10:12]` and `{10..12}`, also with the whole address again after the sign. */
const ADDRESS_RANGE = new RegExp(
  `^${FIRST_THREE_OCTETS}(?:\\[(?=.*\\])|\\{)?(\\d{1,3})\\s*(?:-|~|(?<=\\[\\d+):|\\.\\.|to)\\s*(?:\\1)?(\\d{1,3})[\\]}]?$`,
);
/** Matches a list of addresses that repeats only the last number, such as `192.168.1.10,11,12`. */
const LAST_OCTET_LIST = new RegExp(
  `^${FIRST_THREE_OCTETS}[[{]?(\\d{1,3}(?:\\s*[,;]\\s*\\d{1,3})+)[\\]}]?$`,
);

/** Matches a range of host names, such as `db-[3:5].internal`, `db[01-12]` or `db-{3..5}`. */
const NAME_RANGE = /^([\w.-]+)(?:\[(\d{1,3})[:-](\d{1,3})\]|\{(\d{1,3})\.\.(\d{1,3})\})([\w.-]*)$/;

function expandNameRange(text: string): readonly string[] | undefined {
  const [prefix, from = '', to, suffix] = (NAME_RANGE.exec(text) ?? [])
    .slice(1)
    .filter(part => part !== undefined);

  const names = Array.from(
    { length: Number(to) - Number(from) + 1 },
    (_, index) => `${prefix}${String(Number(from) + index).padStart(from.length, '0')}${suffix}`,
  );

  const isRange =
    names.length > 1 && names.every(name => isHostNameRatherThanIp(name) && isHostName(name));
  return isRange ? names : undefined;
}

/**
 * Recognises several machines in one text: a range or a list.
 * @returns all of them, or undefined for any other text
 */
export function expandAddressRange(text: string): readonly string[] | undefined {
  if (isIpv4(text)) return undefined;

  const [, network = '', from = '', to = ''] = ADDRESS_RANGE.exec(text) ?? [];
  const count = Number(to) - Number(from) + 1;
  if (network !== '' && count > 1 && Number(to) <= 255)
    return Array.from({ length: count }, (_, index) => `${network}${Number(from) + index}`);

  const [, sharedOctets = '', lastOctets = ''] = LAST_OCTET_LIST.exec(text) ?? [];
  const items =
    sharedOctets === ''
      ? text.split(/[\s,;]+/).filter(item => item !== '')
      : lastOctets.split(/\D+/).map(octet => `${sharedOctets}${octet}`);
  const isList = items.length > 1 && items.every(item => isIpv4(item) || shortIpv6(item) === item);
  return isList ? items : expandNameRange(text);
}

/** Returns `192.168.1.10` for `192.168.001.010`. */
export const stripLeadingZeros = (text: string): string => text.replaceAll(/(?<!\d)0+(?=\d)/g, '');

/**
 * Finds the address behind a typing or copying mistake.
 * @returns the address and the mistake, or undefined if no known mistake explains the text
 */
export function correctAddressTypo(
  text: string,
): { typoDescription: string; address: string } | undefined {
  if (text.length > MAX_ADDRESS_TEXT) return undefined;

  const typos: readonly (readonly [description: string, corrected: string])[] = [
    ['has leading zeros, which programs read as another address', stripLeadingZeros(text)],
    ['has letters that look like digits', text.replaceAll(/[oO]/g, '0').replaceAll(/[lI|]/g, '1')],
    [
      'is followed by a comment that lacks its space or its `#`',
      text.replace(/\s*(#|\/\/|\().*$/, ''),
    ],
    ['has a space in it', text.trim().replaceAll(/\s*\.\s*/g, '.')],
    ['has quotes within the quotes', text.replaceAll(/["']/g, '')],
    ['has a comma instead of a dot', text.replaceAll(',', '.')],
    ['has an extra dot', text.replaceAll(/\.{2,}/g, '.').replace(/^\.|\.$/g, '')],
    ['ends with an extra character', text.replace(/[,;:]$/, '')],
    ['contains a user name', text.replace(/^[\w.-]+@/, '')],
    ['is a URL', text.replace(/^\w+:\/\/([^/:@]+)(?::\d+)?(?:\/.*)?$/, '$1')],
  ];

  const typo = typos.find(([, corrected]) => corrected !== text && isIpv4(corrected));
  return typo === undefined ? undefined : { typoDescription: typo[0], address: typo[1] };
}

/** Refuses an address under a key such as `monitoring.host` that is not among the hosts. */
export function checkAddressIsListedInHosts(
  { value, at }: Located<string>,
  { hosts, shared_data }: UnvalidatedCluster,
  { code, yamlKeyPath }: Pick<ClusterYamlFinding, 'code'> & { readonly yamlKeyPath: string },
): ClusterYamlFinding[] {
  if (!allAddressesValid(hosts) || hosts.some(({ address }) => address?.value === value)) return [];

  const entry = `{ address: ${value}, fe: none, ${shared_data === undefined ? 'be' : 'cn'}: none }`;
  const couldBeHost =
    isMachineAddress(value) &&
    hosts.every(({ address }) => addressKind(address?.value ?? '') === addressKind(value));
  const hint = couldBeHost
    ? `Add \`${entry}\` to \`hosts\`, or write the address of one of them.`
    : 'Write the address of one of the hosts.';
  return [
    { code, at, message: `\`${yamlKeyPath}\` is ${value}, which is not among the hosts.`, hint },
  ];
}
