import { createTwoFilesPatch, OMIT_HEADERS } from 'diff';
import { DEFAULT_PASSWORD_VARIABLE } from '#compiler/base/password-variables.ts';
import { hostNameDerivedFromIp, hostPort, splitHostFilePath } from '#compiler/contract/address.ts';
import { type ClusterReleases, releaseOn } from '#compiler/contract/canary.ts';
import type {
  AuxiliaryService,
  BastionAccess,
  BucketSettings,
  ClusterJson,
  CompiledHost,
} from '#compiler/contract/cluster-json.ts';
import { coversRange } from '#compiler/contract/network.ts';
import { DIGESTS_FILE } from '#compiler/emit/kept-digests.ts';
import {
  ADMISSION_KEYS,
  type AdmissionKey,
  POWERS_BY_KEY,
  UNLESS_LOGIN,
} from '#compiler/firewall/admissions.ts';
import { isMonitoringTool } from '#compiler/monitoring/service-kinds.ts';
import { MONITORING_PATHS } from '#compiler/monitoring/standalone-files.ts';
import { REMOVE_ROOT_PASSWORD, ROOT_USER } from '../world/nodes/placement.ts';
import { describeFileChanges, isKeyValueFile } from '../world/settings/describe-changes.ts';
import { closedPortsText } from './locked-out.ts';

/** A change in generated/, and all machines that have it. */
export interface FileChange {
  /** Path below the machine's folder, such as `conf/be/be.conf`; below generated/ for a file of no machine. */
  readonly path: string;
  /** The machines whose file changes in this way; [] if the file belongs to no machine. */
  readonly hosts: readonly string[];
  /** Unified hunks without a header, from the first of the machines. */
  readonly diff: string;
}

/** Files that the review does not show, because they repeat the content of other files or go to no machine. */
const DERIVED = new Set([
  'cluster.json',
  DIGESTS_FILE,
  'README.md',
  ...Object.values(MONITORING_PATHS),
]);

/**
 * Returns the changed files, with equal changes of many machines as one. New and removed machines are left out, because
 * their whole folders come or go.
 */
export function fileChanges(
  base: ReadonlyMap<string, string>,
  head: ReadonlyMap<string, string>,
): FileChange[] {
  const groups = new Map<string, { path: string; hosts: string[]; diff: string }>();
  const paths = [...new Set([...base.keys(), ...head.keys()])].sort();
  const machinesBefore = machinesWithFiles(base);
  const machinesAfter = machinesWithFiles(head);

  for (const path of paths) {
    if (base.get(path) === head.get(path) || DERIVED.has(path)) continue;

    const { address = null, path: name = path } = splitHostFilePath(path) ?? {};
    const comesOrGoes =
      address !== null && !(machinesBefore.has(address) && machinesAfter.has(address));
    if (comesOrGoes) continue;

    const before = withoutDigests(base.get(path));
    const after = withoutDigests(head.get(path));
    if (before === after) continue;

    const diff = createTwoFilesPatch('', '', before ?? '', after ?? '', '', '', {
      headerOptions: OMIT_HEADERS,
    });
    const key = `${name}\0${withoutOwnAddress(diff, address)}`;
    const group = groups.get(key) ?? { path: name, hosts: [], diff };
    if (address !== null) group.hosts.push(address);
    groups.set(key, group);
  }

  return [...groups.values()];
}

const machinesWithFiles = (files: ReadonlyMap<string, string>): ReadonlySet<string> =>
  new Set([...files.keys()].flatMap(path => splitHostFilePath(path)?.address ?? []));

/** Returns the settings that differ in the conf files of each machine, by `address/path`. */
export function confChangesByFile(
  base: ReadonlyMap<string, string>,
  head: ReadonlyMap<string, string>,
  releases: ClusterReleases,
): Readonly<Record<string, string>> {
  return Object.fromEntries(
    [...head].flatMap(([name, after]) => {
      const { address, path = '' } = splitHostFilePath(name) ?? {};
      const before = base.get(name);
      if (
        address === undefined ||
        before === undefined ||
        before === after ||
        !isKeyValueFile(path)
      )
        return [];

      const release = releaseOn(releases, address, path.endsWith('/fe.conf') ? 'fe' : 'be');
      const changes = describeFileChanges(path, release, before, after);
      return changes === '' ? [] : [[`${address}/${path}`, changes]];
    }),
  );
}

/** Takes the digests out of a file's text: they change with every file and tell a reader nothing. */
const withoutDigests = (text: string | undefined): string | undefined =>
  text?.replace(/^(\w*DIGEST=)[0-9a-f]{64}$/gm, '$1…');

/** Removes the machine's own address and name, so that equal changes of two machines are equal text. */
const withoutOwnAddress = (text: string, address: string | null): string =>
  address === null
    ? text
    : text.replaceAll(address, '\0').replaceAll(hostNameDerivedFromIp(address), '\0');

/** A changed setting of cluster.yaml that affects how the deploy runs, but no file on a machine, such as `ssh.user`. */
export interface DeploySettingChange {
  /** Name in cluster.yaml: `allow_outage`, `ssh.host_key`. */
  readonly name: string;
  /** The machines on which the setting changes; [] for a setting of the whole cluster. */
  readonly hosts: readonly string[];
  readonly oldValue: string;
  readonly newValue: string;
  /** A sentence for the person who approves the change; null if it is harmless. */
  readonly dangerWarning: string | null;
}

type Values = Readonly<Record<string, string>>;

const NONE = 'none';

/** Returns the settings that differ, with equal changes of many machines as one. New machines are left out. */
export function deploySettingChanges(
  base: ClusterJson | null,
  head: ClusterJson,
): DeploySettingChange[] {
  if (base === null) return [];

  const before = new Map(base.hosts.map(host => [host.address, host]));
  const changesByHost = head.hosts.flatMap(host => {
    const baseHost = before.get(host.address);
    return baseHost === undefined
      ? []
      : changedValues(settingsOfHost(baseHost), settingsOfHost(host)).map(change => ({
          change,
          host,
        }));
  });

  const ofHosts = [
    ...Map.groupBy(changesByHost, ({ change }) => JSON.stringify(change)).values(),
  ].map(group => ({
    ...group[0].change,
    hosts: group.map(({ host }) => host.address),
  }));

  const ofWholeCluster = [
    ...changedValues(settingsOfCluster(base), settingsOfCluster(head)),
    ...(monitoringToolsOf(head).length === 0
      ? []
      : changedValues(openTools(base), openTools(head))),
  ].map(change => ({ ...change, hosts: [] }));
  return [...ofWholeCluster, ...ofHosts].map(change => ({
    ...change,
    dangerWarning: DANGERS[change.name]?.(change) ?? null,
  }));
}

const changedValues = (before: Values, after: Values) =>
  [...new Set([...Object.keys(before), ...Object.keys(after)])]
    .map(name => ({ name, oldValue: before[name] ?? NONE, newValue: after[name] ?? NONE }))
    .filter(change => change.oldValue !== change.newValue);

const settingsOfCluster = ({
  allow_outage,
  max_unavailable,
  interrupt_jobs,
  restart_window,
  notify_env,
  skip_metadata_image,
  version,
  accept_warnings,
  firewall,
  user,
  password_env,
  password_by_default,
  registry_login: login,
  backup,
  timeouts,
}: ClusterJson): Values => ({
  allow_outage: String(allow_outage),
  max_unavailable: String(max_unavailable ?? NONE),
  interrupt_jobs: String(interrupt_jobs === true),
  restart_window: restart_window ?? NONE,
  notify: notify_env ?? NONE,
  skip_metadata_image: skip_metadata_image ? version : NONE,
  accept_warnings: accept_warnings?.join(', ') ?? NONE,
  firewall: firewall?.by_default ? BY_DEFAULT : String(firewall !== undefined),
  'firewall.loaders': firewall?.loaders?.join(', ') || NONE,
  'firewall.allow': firewall?.allow.join(', ') || NONE,
  'firewall.trusted':
    firewall?.trusted?.length === 0 ? NOBODY : (firewall?.trusted?.join(', ') ?? NONE),
  'starrocks.user': user ?? ROOT_USER,
  'starrocks.password': password_by_default ? BY_DEFAULT : (password_env ?? NONE),
  ...(login !== undefined && {
    'images.login': `${login.user} with ${login.password_env} at ${login.registry}`,
  }),
  ...(backup !== undefined && { backup: destinationText(backup) }),
  ...Object.fromEntries(
    Object.entries(timeouts).map(([name, seconds]) => [`timeouts.${name}`, `${seconds} s`]),
  ),
});

const monitoringToolsOf = ({ hosts }: ClusterJson): AuxiliaryService[] =>
  hosts.flatMap(({ tools = [] }) => tools).filter(({ kind }) => isMonitoringTool(kind));

function openTools(cluster: ClusterJson): Values {
  const kinds = monitoringToolsOf(cluster).flatMap(({ kind, local_address }) =>
    local_address ? [] : kind,
  );
  return { 'monitoring.open': kinds.toSorted().join(', ') || NONE };
}

/** Stands for a `starrocks.password` or `firewall` that cluster.yaml does not write. */
const BY_DEFAULT = 'default';

/** Stands for `trusted: []`, which takes the ports of nodes from the callers that an update has kept. */
const NOBODY = '[]';

/** A review cannot see whether a cluster without the key has run without a filter, and so has ports left open. */
function firewallWarning({ oldValue, newValue }: BareChange): string | null {
  if (newValue === 'false')
    return 'The packet filters are removed: everybody who reaches a machine can then read and change the data without a login.';

  return oldValue === BY_DEFAULT
    ? closedPortsText('any port that is still open to everybody')
    : null;
}

/** Names the entries that a key gains. The steps of the filters name those that lose a port. */
function admissionWarning(key: AdmissionKey, { oldValue, newValue }: BareChange): string | null {
  if (newValue === NOBODY && oldValue === NONE)
    return 'Computers in `firewall.allow` lose any port of nodes that an update has left open to them.';

  const rangesOf = (value: string) => (value === NONE || value === NOBODY ? [] : value.split(', '));
  const before = rangesOf(oldValue);
  const added = rangesOf(newValue).filter(range => !before.some(old => coversRange(old, range)));
  return added.length === 0
    ? null
    : `Without a login, ${added.join(', ')} can then ${POWERS_BY_KEY[key]}${key === 'loaders' ? `, ${UNLESS_LOGIN}` : ''}.`;
}

const PASSWORDLESS_CLIENTS_FAIL = 'programs that log in without one fail from then on';

function passwordWarning({
  oldValue,
  newValue,
}: {
  readonly oldValue: string;
  readonly newValue: string;
}): string | null {
  if (newValue === NONE) {
    return oldValue === BY_DEFAULT
      ? 'With `password: false`, anyone who reaches an FE can log in as root. If root has a password, a deploy does not remove it, and every command fails with E_PASSWORD_MISSING.'
      : `A deploy never removes a password, so every command would fail with E_PASSWORD_MISSING. Keep \`password: true\`, or first run \`${REMOVE_ROOT_PASSWORD}\` as root.`;
  }
  if (oldValue === NONE && newValue === BY_DEFAULT)
    return 'root has no password. No deploy sets one, and each ends with exit code 2, until cluster.yaml says `password: true` or `password: false` under `starrocks`.';
  if (oldValue === NONE)
    return `The StarRocks password is taken from ${newValue}. The deploy sets it, and ${PASSWORDLESS_CLIENTS_FAIL}.`;

  const [oldVariable, newVariable] = [oldValue, newValue].map(value =>
    value === BY_DEFAULT ? DEFAULT_PASSWORD_VARIABLE : value,
  );
  const sentences = [
    ...(oldVariable === newVariable
      ? []
      : [`The StarRocks password is taken from ${newVariable} instead of ${oldVariable}.`]),
    ...(oldValue === BY_DEFAULT
      ? [`If root has no password yet, the deploy sets it, and ${PASSWORDLESS_CLIENTS_FAIL}.`]
      : []),
  ];
  return sentences.join(' ') || null;
}

/** Says where backups go, and which variables hold the keys that are sent there. */
function destinationText({ location, properties, secrets }: BucketSettings): string {
  const service = properties['aws.s3.endpoint'] ?? properties['aws.s3.region'];
  const variables = Object.values(secrets).toSorted().join(' and ');
  return [
    location,
    ...(service ? [`at ${service}`] : []),
    ...(variables ? [`with ${variables}`] : []),
  ].join(' ');
}

const settingsOfHost = ({
  ssh,
  maintenance,
  disks_lost,
  root_disk,
  location,
}: CompiledHost): Values => ({
  'ssh.ssh_host': ssh.host,
  'ssh.port': String(ssh.port),
  'ssh.user': ssh.user,
  'ssh.sudo': String(ssh.sudo),
  'ssh.host_key': ssh.host_key ?? NONE,
  'ssh.bastion': bastionText(ssh.bastion),
  maintenance: String(maintenance),
  disks_lost: String(disks_lost === true),
  root_disk: String(root_disk === true),
  'labels.location': location ?? NONE,
});

function bastionText(bastion: BastionAccess | null): string {
  if (bastion === null) return NONE;

  const key = bastion.host_key === null ? '' : ` ${bastion.host_key}`;
  return `${bastion.user}@${hostPort(bastion.host, bastion.port)}${key}`;
}

type BareChange = Omit<DeploySettingChange, 'dangerWarning'>;

const hostsText = ({ hosts }: BareChange): string => hosts.join(', ');

/** Returns the warning for each risky setting: one that allows an outage or loss, or sends credentials elsewhere. */
const DANGERS: Readonly<Record<string, (change: BareChange) => string | null>> = {
  allow_outage: ({ newValue }) =>
    newValue === 'true'
      ? 'allow_outage is switched on: a deploy then runs steps that make the cluster unavailable, instead of refusing them.'
      : null,
  firewall: firewallWarning,
  ...Object.fromEntries(
    ADMISSION_KEYS.map(key => [
      `firewall.${key}`,
      (change: BareChange) => admissionWarning(key, change),
    ]),
  ),
  'monitoring.open': ({ oldValue, newValue }) =>
    newValue === NONE
      ? `Other computers no longer reach ${oldValue}, except through an SSH tunnel. To keep them open, write \`open: [${oldValue}]\` under \`monitoring\`.`
      : `Other computers reach ${newValue} without a login; before: ${oldValue}.`,
  restart_window: ({ oldValue }) =>
    oldValue === NONE
      ? null
      : 'restart_window changes: restarts that still wait follow the new value, and may begin at once.',
  skip_metadata_image: ({ newValue }) =>
    newValue === NONE
      ? null
      : `skip_metadata_image is set: the FEs start with ${newValue} from their older image, and must replay the whole journal after it.`,
  disks_lost: change =>
    change.newValue === 'true'
      ? `disks_lost is set for ${hostsText(change)}: its BEs then start without the data of empty storage folders, even if no other BE has it.`
      : null,
  'starrocks.password': passwordWarning,
  'images.login': ({ oldValue, newValue }) =>
    newValue === NONE
      ? null
      : `The deploy logs in to a registry as ${newValue}; before: ${oldValue}.`,
  backup: ({ oldValue, newValue }) =>
    newValue === NONE
      ? null
      : `Backups copy the data of the cluster to ${newValue}; before: ${oldValue}.`,
  'ssh.ssh_host': change =>
    `${hostsText(change)} is reached at ${change.newValue} instead of ${change.oldValue}.`,
  'ssh.host_key': change =>
    change.newValue === NONE
      ? `The host key of ${hostsText(change)} is no longer pinned in cluster.yaml: the committed known_hosts decides.`
      : `The pinned host key of ${hostsText(change)} changes: the deploy trusts any machine that has the new key.`,
  'ssh.bastion': change =>
    `SSH connections to ${hostsText(change)} go through ${change.newValue} instead of ${change.oldValue}.`,
};

/** A line of known_hosts: the names of a machine, and its key. */
interface HostKeyLine {
  readonly hostNames: string;
  readonly publicKey: string;
}

/**
 * Parses known_hosts and skips comments. It does not validate the lines, because the deploy itself refuses invalid
 * ones.
 */
const parseHostKeyLines = (text: string): HostKeyLine[] =>
  text.split(/\r\n|\n|\r/).flatMap(line => {
    const words = line.trim().split(/\s+/);
    if (words[0] === '' || words[0]?.startsWith('#') === true) return [];

    // A marker such as `@revoked` belongs to the names.
    const keyIndex = words[0]?.startsWith('@') === true ? 2 : 1;
    return [
      {
        hostNames: words.slice(0, keyIndex).join(' '),
        publicKey: words.slice(keyIndex, keyIndex + 2).join(' '),
      },
    ];
  });

/**
 * Returns one sentence for added and one for removed host keys. The deploy trusts any machine that has an added key.
 * @param fingerprint returns the fingerprint of a key's base64 text
 */
export function describeHostKeyChanges(
  before: string,
  after: string,
  fingerprint: (base64: string) => string,
): string[] {
  const linesBefore = parseHostKeyLines(before);
  const linesAfter = parseHostKeyLines(after);
  const added = linesMissingFrom(linesBefore, linesAfter);
  const removed = linesMissingFrom(linesAfter, linesBefore);

  const keyText = ({ hostNames, publicKey }: HostKeyLine) => {
    const [type = '', base64 = ''] = publicKey.split(' ');
    return `${hostNames} (${type} ${fingerprint(base64)})`;
  };

  const sentences: string[] = [];
  if (added.length > 0)
    sentences.push(
      `The deploy would trust other host keys: ${added.map(keyText).join(', ')}. A machine with such a key receives the commands of the deploy. Compare each key with \`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub\` there.`,
    );
  if (removed.length > 0)
    sentences.push(
      `The deploy would no longer trust the host keys ${removed.map(keyText).join(', ')}.`,
    );
  return sentences;
}

const linesMissingFrom = (
  file: readonly HostKeyLine[],
  lines: readonly HostKeyLine[],
): HostKeyLine[] =>
  lines.filter(
    line =>
      !file.some(
        ({ hostNames, publicKey }) => hostNames === line.hostNames && publicKey === line.publicKey,
      ),
  );
