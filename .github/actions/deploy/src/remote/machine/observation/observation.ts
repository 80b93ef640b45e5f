import { readFileSync } from 'node:fs';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import { unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
import { DeployError } from '../../../base/error.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import { sudoersLine } from '../../../base/user-name-text.ts';
import { becomeRootHint } from '../../../planner/conditions/access.ts';
import { examinedFoldersOf, writtenFoldersOf } from '../../../planner/world/disks/written-folders.ts';
import type {
  Container,
  DeployMarker,
  LockOwner,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import {
  allServicesOf,
  frontendFoldersOf,
  hasNoNodes,
  nodeServicesOf,
  openedPorts,
  serviceStateFolder,
} from '../../../planner/world/nodes/placement.ts';
import { CONTAINER_DEFINITION_FILES, isKeyValueFile } from '../../../planner/world/settings/describe-changes.ts';
import { lastWordsOf } from '../../ssh/last-words.ts';
import { parseMisplacedFolders } from '../disks/folder-owners.ts';
import { parseBeData, parseDataMoveProgress, parseDisks, parseFeData, parseFormerDisks } from '../disks/stored-data.ts';
import { whyDockerIsUnfit } from '../machines/unfit-docker.ts';
import { withAgeOfAdopted, withHeldFiles, withOverwrittenFiles } from '../nodes/adopted-files.ts';
import {
  addConfFileToContainer,
  parseAdoptedContainers,
  parseDockerStatus,
  parseInspectedContainers,
  parseObservedConfFile,
  parseRuntimeConfigChangeRecords,
  unmanagedStarRocksContainers,
} from '../nodes/docker-inspect.ts';
import { parseRecentExits } from '../nodes/exits.ts';
import { parsePortListeners, unmanagedStarRocksProcesses } from '../nodes/processes.ts';
import { parseOpenRuns } from '../records/open-runs.ts';
import { parseImageEnv, parseJsonOrNull, splitIntoLineGroups } from '../session/command-output.ts';
import { parseEditedFiles } from '../settings/edited-files.ts';
import observeScript from './observe.sh';

const foldersFor = (folders: readonly { readonly use: string; readonly host: string }[], use: string): string[] =>
  folders.filter(folder => folder.use === use).map(folder => folder.host);

/** Facts that do not change within a run, so that later observations need not ask again. */
export type CachedMachineFacts = Pick<ObservedMachine, 'docker' | 'image_ids_by_reference'>;

export const NO_CACHED_FACTS: CachedMachineFacts = {
  docker: unknownWithReason('it was not asked yet'),
  image_ids_by_reference: {},
};

type Timeouts = Pick<ClusterJson['timeouts'], 'query'>;

/** An observation must end within `timeouts.query`. Docker gets a part of that, so that the other facts still arrive. */
export const dockerLimitSeconds = ({ query }: Timeouts): number => Math.max(8, Math.floor(query * 0.4));

/** Arguments of observe.sh for one host. */
export function observeScriptArguments(host: CompiledHost, before: CachedMachineFacts, timeouts?: Timeouts): string[] {
  const containers = allServicesOf(host);
  const one = (folders: string[]): string => folders[0] ?? '';
  return [
    host.deploy_dir,
    ...(timeouts === undefined ? [] : ['docker', String(dockerLimitSeconds(timeouts))]),
    ...(before.docker.known ? ['again'] : []),
    'fe',
    // Look for FE metadata even on a machine without an FE: if an earlier FE left some, no new cluster may be created.
    frontendFoldersOf(host).meta,
    serviceStateFolder(host, 'starrocks-fe'),
    frontendFoldersOf(host).stateCopy,
    ...host.be.flatMap(({ name, folders }) => {
      const storage = foldersFor(folders, 'storage');
      return [
        'be',
        name,
        serviceStateFolder(host, name),
        one(foldersFor(folders, 'state-copy')),
        String(storage.length),
        ...storage,
      ];
    }),
    ...host.files.flatMap(({ path, service, sha256 }) =>
      (service !== null && isKeyValueFile(path)) || CONTAINER_DEFINITION_FILES.includes(path)
        ? ['conf', path, sha256]
        : [],
    ),
    ...nodeServicesOf(host).flatMap(({ name, machine_files = [] }) =>
      machine_files.flatMap(file => ['mounted', name, file.host]),
    ),
    ...containers.flatMap(service => Object.values(openedPorts(service)).flatMap(port => ['port', String(port)])),
    ...[...new Set(containers.map(({ image }) => image))].flatMap(image =>
      before.image_ids_by_reference[image] ? [] : ['image', image],
    ),
    'disk',
    ...new Set(examinedFoldersOf(host)),
  ];
}

/** Returns the read-only shell command that prints a machine's state: its containers, files, data folders and ports. */
export const readMachineStateCommand = (host: CompiledHost, timeouts?: Timeouts): string =>
  [
    ...(host.ssh.sudo ? ['sudo', '-n'] : []),
    'sh',
    '-c',
    shellQuote(minifyScript(observeScript)),
    'sh',
    ...observeScriptArguments(host, NO_CACHED_FACTS, timeouts).map(shellQuote),
  ].join(' ');

/**
 * Parses the output of observe.sh. Call it as soon as the output has arrived.
 * @param asked when the command was sent, in milliseconds since the epoch by the runner's clock
 * @param before the same value as for `observeScriptArguments`
 * @throws DeployError E_SUDO, E_OBSERVE, E_LOGIN_SHELL, E_TOOLS, E_PERMISSION
 */
export function parseObservedMachine(
  host: CompiledHost,
  cluster: ClusterJson,
  answer: ObserveOutput,
  asked: number,
  before: CachedMachineFacts = NO_CACHED_FACTS,
): ObservedMachine {
  const facts = factsOf(answer.stdout);
  if (facts.at(-1)?.name !== 'end') throw incompleteObservationError(host, answer);
  const found = (name: string): string | null => facts.find(fact => fact.name === name)?.text ?? null;
  const text = (name: string): string => found(name) ?? '';
  const all = (name: string): string[] => facts.filter(fact => fact.name === name).map(fact => fact.text);
  const lacking = all('lacking');
  if (lacking.length > 0) throw missingToolsError(host, lacking);
  const unseen = all('unseen');
  if (unseen.length > 0) throw unreadableDataError(host, [...new Set(unseen)]);
  const adopted = parseAdoptedContainers(text('adopted'), cluster.cluster);
  const inspected = parseInspectedContainers(found('inspected'), adopted, parseImageEnv(text('image-env')), {
    settledChanges: parseRuntimeConfigChangeRecords(text('live')),
    declinedChanges: parseRuntimeConfigChangeRecords(text('declined')),
    changingFileText: text('changing'),
  });
  const containers = inspected.filter(({ clusterName: name }) => name === cluster.cluster);
  const neighbour = inspected.find(({ clusterName: name }) => name !== '' && name !== cluster.cluster)?.clusterName;
  const unfit = whyDockerIsUnfit(host, {
    dockerInfoOutput: text('docker-info'),
    hostname: text('hostname'),
    daemonEndpoint: text('docker-host'),
    hasRunStarRocks: inspected.some(({ container }) => !container.started_at.startsWith('0')),
  });
  const confs = new Map(all('conf').map(parseObservedConfFile));
  // Map processes to our services. A hand-made container with the name of one of our services counts as that service,
  // so its ports are not reported as taken by another program.
  const pids = new Map(
    inspected.flatMap(({ pid, id, clusterName: name, container, handMadeContainer }) => {
      const service =
        name === cluster.cluster ? container.service : name === '' ? handMadeContainer?.service : undefined;
      return service === undefined ? [] : [[String(pid), service] as const, [id, service] as const];
    }),
  );
  const hashes = filesOf(text('files'));
  const placed = {
    hashes,
    texts: new Map(all('in-place').map(splitNamedFact)),
    entrypoints: lines(text('entrypoints')),
  };
  // A deploy writes nothing into folders for logs and spilled rows, and nothing is lost if a running node keeps its own.
  const ofContainersOnly = writtenFoldersOf(host).flatMap(one =>
    one.use === 'log' || one.use === 'spill' ? one.host : [],
  );
  const inUse = containers.flatMap(({ container }) => Object.values(container.mount_sources_by_target));
  const unmounted = lines(text('unmounted')).filter(path => !(ofContainersOnly.includes(path) && inUse.includes(path)));
  const unmountedInUse = lines(text('unmounted')).filter(path => !unmounted.includes(path));
  const [memory, clock = ''] = text('machine').split('\n');
  if (!/^\d{9,11}$/.test(clock)) throw unreadableClockError(host, clock);
  const nowMs = Number(clock) * 1000;
  const own = withOverwrittenFiles(host, containers, placed).map(one =>
    withChangedFiles(withAgeOfAdopted(one, nowMs), all('written-file')),
  );
  return {
    clock_skew_ms: skew(nowMs, asked, Date.now()),
    docker: parseDockerStatus(found('docker'), found('docker-error'), before.docker, unfit),
    last_deploy: markerOf(found('marker')),
    file_hashes: asCompiled(withHeldFiles(hashes, containers), text('definitions')),
    ...(found('text') !== null && {
      differing_file_texts: withHeldFiles(Object.fromEntries(all('text').map(splitNamedFact)), containers),
    }),
    ...parseEditedFiles(host, own, {
      edited: new Map(all('edited').map(splitNamedFact)),
      uploaded: new Map(all('uploaded').map(splitNamedFact)),
      written: text('written'),
    }),
    ...(found('left') !== null && {
      hosts_removed_while_unreachable: lines(text('left')).flatMap(addressesInRecordExcerpt),
    }),
    staged_digests: text('staged')
      .split('\n')
      .filter(name => /^[0-9a-f]{64}$/.test(name)),
    containers: own,
    ...(found('containers') === null && {
      unlisted_containers: found('docker-error') === 'no-answer' ? 'no-answer' : 'error',
    }),
    ...parseRecentExits(containers, { uptime: text('uptime'), kills: text('kills'), nowMs }),
    hand_made_containers: inspected.flatMap(({ clusterName: name, handMadeContainer }) =>
      name === '' && handMadeContainer !== null
        ? [addConfFileToContainer(handMadeContainer, confs.get(handMadeContainer.service) ?? null)]
        : [],
    ),
    foreign_starrocks: [
      ...unmanagedStarRocksContainers(text('containers'), cluster.cluster, new Set(containers.map(({ id }) => id))),
      ...unmanagedStarRocksProcesses(text('starrocks'), pids),
    ],
    ...(neighbour !== undefined && found('marker') === null && !hasNoNodes(host) && { neighbour_cluster: neighbour }),
    undeclared_empty_folders: lines(text('vacant')),
    ...parseDataMoveProgress(text('copies'), Number(clock)),
    ...(found('taken') !== null && { occupied_new_folders: lines(text('taken')) }),
    ...(found('brought') !== null && { folders_moved_by_hand: lines(text('brought')) }),
    ...(unmounted.length > 0 && { unmounted_folders: unmounted }),
    ...(unmountedInUse.length > 0 && { unmounted_scratch_folders: unmountedInUse }),
    ...(found('missing-file') !== null && { missing_files: [...new Set(all('missing-file'))] }),
    ...(found('unanswered-file') !== null && { unanswered_files: [...new Set(all('unanswered-file'))] }),
    ...parseMisplacedFolders(all('be'), text('elsewhere')),
    fe: parseFeData(text('fe'), Number(clock)),
    be: Object.fromEntries(all('be').map(fact => parseBeData(fact, host, { containers: own, nowMs }))),
    listeners: parsePortListeners(host, text('listening'), text('holders'), pids),
    ...keepalivedOf(text('keepalived')),
    disks: parseDisks(text('disks'), text('df')).map(disk =>
      disk.access === 'forbidden' && ofContainersOnly.includes(disk.path) ? { ...disk, access: 'writable' } : disk,
    ),
    ...(text('former') !== '' && { disks_of_old_folders: parseFormerDisks(text('former'), text('former-df')) }),
    memory_bytes: Number(memory) * 1024,
    image_ids_by_reference: { ...before.image_ids_by_reference, ...imagesOf(text('images')) },
    ...(found('image-versions') !== null && { versions_by_image_id: versionsOf(text('image-versions')) }),
    lock: found('lock') === null ? null : lockOf(text('lock')),
    ...parseOpenRuns(found('open-runs')),
    ...rebootOf(text('reboot'), Number(clock)),
    ...(isThisMachine(text('boot')) && { is_runner_machine: true }),
    ...(/^[1-9]/.test(text('uid')) && { is_without_root: true }),
  };
}

const lines = (text: string): string[] => text.split('\n').filter(line => line !== '');

/**
 * Parses the state of keepalived on a machine.
 * @param text the virtual IP address, then `ready` or `waits`, then `holds` if the machine has that address now
 */
function keepalivedOf(text: string): Pick<ObservedMachine, 'keepalived'> {
  const [address = '', state, holds] = text.split(' ');
  return address === ''
    ? {}
    : { keepalived: { virtual_ip: address, ready: state === 'ready', holds_virtual_ip: holds === 'holds' } };
}

const DAY_SECONDS = 86_400;

/**
 * Parses how far a planned reboot of the machine has got.
 * @param text `due` and the boot id when the reboot was planned, or `done` and the time; then the current boot id
 * @param clock the machine's time, in seconds
 */
function rebootOf(text: string, clock: number): Pick<ObservedMachine, 'reboot_phase'> {
  const [word, value, boot] = text.split(' ');
  if (word === 'due') return { reboot_phase: value === boot ? 'due' : 'back' };
  return word === 'done' && clock - Number(value) < DAY_SECONDS ? { reboot_phase: 'done' } : {};
}

/**
 * Returns the machine's clock skew in milliseconds, less the round trip, so that a slow answer does not look like a
 * wrong clock.
 * @param clock the machine's time in milliseconds, rounded down to a whole second
 */
const skew = (clock: number, asked: number, received: number): number =>
  Math.max(0, clock - received) + Math.min(0, clock + 1000 - asked);

const NEWLINE = 10;

const SEEN = '\nseen\n';

/** Decodes the last `seen <base64>` line of the output, because a login shell may print a similar line before it. */
function decodeAnswer(stdout: string): Buffer {
  const [, base64 = ''] = [...stdout.matchAll(/^seen ([A-Za-z0-9+/]+={0,2})$/gm)].at(-1) ?? [];
  return Buffer.from(base64, 'base64');
}

/** Splits the output of observe.sh into named facts. Stops at the first fact that is cut off. */
function factsOf(stdout: string | Buffer): { name: string; text: string }[] {
  const bytes = typeof stdout === 'string' ? decodeAnswer(stdout) : stdout.subarray(stdout.indexOf(SEEN) + SEEN.length);
  const facts: { name: string; text: string }[] = [];
  for (let at = 0; at < bytes.length; ) {
    const head = bytes.indexOf(NEWLINE, at);
    const [, name, length] = /^([a-z-]+) (\d+)$/.exec(bytes.toString('latin1', at, head)) ?? [];
    const end = head + 1 + Number(length);
    if (head < 0 || name === undefined || bytes[end] !== NEWLINE) break;
    facts.push({ name, text: bytes.toString('utf8', head + 1, end) });
    at = end + 1;
  }
  return facts;
}

/** Parses state/deployed.json leniently, because another version of this program or a person may have written it. */
function markerOf(text: string | null): DeployMarker | null {
  const found = parseJsonOrNull<Record<string, unknown>>(text);
  if (found === null || typeof found !== 'object') return null;
  const value = (key: keyof DeployMarker): string => (typeof found[key] === 'string' ? found[key] : '');
  return {
    ...(found['format'] !== undefined && { format: 2 }),
    cluster: value('cluster'),
    repository: value('repository'),
    commit: value('commit'),
    ...(value('cluster_json') !== '' && { cluster_json: value('cluster_json') }),
    run: value('run'),
    time: value('time'),
  };
}

const filesOf = (text: string): Record<string, string> =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const match = /^\\?([0-9a-f]{64}) [ *]\.\/(.+)$/.exec(line);
      return match?.[1] === undefined || match[2] === undefined ? [] : [[match[2], match[1]]];
    }),
  );

/** Splits a text from observe.sh into its first line, which is a name, and the rest. */
const splitNamedFact = (text: string): [string, string] => {
  const [name = ''] = text.split('\n', 1);
  return [name, text.slice(name.length + 1)];
};

/**
 * Corrects the hash of docker-compose.yml among a machine's file hashes. While a container still runs with an older
 * Compose definition, definitions.sh writes its own version of that file. That version must not count as a difference,
 * so it gets the hash of the compiled file.
 * @param definitions the SHA-256 of the file that definitions.sh wrote, of the compiled file, and of .env
 */
function asCompiled(files: Record<string, string>, definitions: string): Record<string, string> {
  const [kept, compiled] = definitions.match(/^[0-9a-f]{64}/gm) ?? [];
  return compiled === undefined || files['docker-compose.yml'] !== kept
    ? files
    : { ...files, 'docker-compose.yml': compiled };
}

/** Reads `"field":["a","b"`, or a sentence of an older record, which begins with one address. */
const addressesInRecordExcerpt = (excerpt: string): string[] =>
  excerpt.startsWith('"') ? (excerpt.split('[')[1]?.match(/[^",]+/g) ?? []) : excerpt.split(' ', 1);

const imagesOf = (text: string): Record<string, string | null> =>
  Object.fromEntries(
    splitIntoLineGroups(text, 1).map(([line = '']) => {
      const [reference = '', id = ''] = line.split(' ');
      return [reference, id === '' ? null : id];
    }),
  );

/** Parses state/image-versions, whose lines are `<image id> <version>`. */
const versionsOf = (text: string): Record<string, string> =>
  Object.fromEntries([...text.matchAll(/^(sha256:\S+) ([\w.-]*)$/gm)].map(([, id, version]) => [id, version]));

const lockOf = (text: string): LockOwner => ({
  run: '',
  actor: '',
  commit: '',
  since: '',
  ...parseJsonOrNull<LockOwner>(text),
});

interface ObserveOutput {
  /** The output of observe.sh: raw bytes from an open session, or base64 text from a single SSH command. */
  readonly stdout: string | Buffer;
  readonly stderr: string;
  readonly exitCode: number | null;
}

const unreadableClockError = ({ address }: CompiledHost, said: string): DeployError =>
  new DeployError({
    code: 'E_OBSERVE',
    host: address,
    step: 'observe',
    message: `\`date +%s\` on ${address} printed ${JSON.stringify(said.slice(0, 100))} instead of the seconds since 1970.`,
    hint: 'Install coreutils on that machine, or check which other `date` comes first in its PATH.',
  });

/** Matches the errors of a csh or tcsh login shell, which cannot parse our quoted script and may fail at any word. */
const CSH =
  /endif not found|Unmatched ['"]|Missing }|Badly placed|Event not found|Undefined variable|Illegal variable/i;

/** sudo translates its messages, with the colon of the language. A warning about the host name stops nothing. */
const SUDO_REFUSES =
  /^sudo(-rs)?\s?[:：](?! unable to resolve host)|\bsudo: (command )?not found|\bsudoers\b|is not allowed to (execute|run sudo)/m;

const HAS_EXPIRED = /(password|account) (has |is )?expired|change your password/i;

const expiredAccountHint = (user: string): string =>
  `The password or account of ${user} has expired, which also stops logins with a key. Renew it on that machine: \`chage -l\` shows the dates.`;

function sudoHint(stderr: string, user: string): string {
  if (HAS_EXPIRED.test(stderr)) return expiredAccountHint(user);
  if (/\btty\b/.test(stderr) && !/askpass/.test(stderr))
    return 'sudo wants a terminal. Add a file to /etc/sudoers.d with `Defaults !requiretty`.';
  const fix = /sudo: (command )?not found/.test(stderr)
    ? 'Install sudo'
    : `Add a file to /etc/sudoers.d with \`${sudoersLine(user)}\``;
  return `${fix}, or take \`sudo: true\` out of cluster.yaml.`;
}

function refusedCommandHint(printed: string, { ssh }: CompiledHost, exitCode: number | null): string {
  if (HAS_EXPIRED.test(printed)) return expiredAccountHint(ssh.user);
  // A shell ends with 127 if it does not find a program.
  return exitCode === 127 || /not found/.test(printed)
    ? 'Check that sh, coreutils, awk and util-linux are installed there.'
    : `Log in there as ${ssh.user}, and check that it may run commands: see its login shell, ForceCommand in sshd_config, and \`command=\` in authorized_keys. Or set another \`ssh.user\`.`;
}

function incompleteObservationError(host: CompiledHost, { stdout, stderr, exitCode }: ObserveOutput): DeployError {
  // nologin and forced commands refuse on standard output. The script's own answer is no text for people.
  const beforeAnswer = typeof stdout === 'string' ? stdout.replace(/^seen .*/ms, '') : '';
  const said = lastWordsOf(`${beforeAnswer}\n${stderr.trim().split('\n').at(-1)}`);
  if (SUDO_REFUSES.test(stderr)) {
    return new DeployError({
      code: 'E_SUDO',
      host: host.address,
      step: 'observe',
      message: `sudo on ${host.address} does not let ${host.ssh.user} run commands: ${said}.`,
      hint: sudoHint(stderr, host.ssh.user),
    });
  }
  if (CSH.test(stderr)) {
    return new DeployError({
      code: 'E_LOGIN_SHELL',
      host: host.address,
      step: 'observe',
      message: `The login shell of ${host.ssh.user} on ${host.address} is csh or tcsh, which cannot run the commands of a deploy: ${said}.`,
      hint: `Change it with \`sudo chsh -s /bin/bash ${shellQuote(host.ssh.user)}\`, or set another \`ssh: { user }\` in cluster.yaml.`,
    });
  }
  return new DeployError({
    code: 'E_OBSERVE',
    host: host.address,
    step: 'observe',
    message: `${host.address} did not answer as expected (exit ${exitCode ?? 'none'}${said === '' ? '' : `: ${said}`}).`,
    hint: refusedCommandHint(`${beforeAnswer}\n${stderr}`, host, exitCode),
  });
}

const missingToolsError = ({ address }: CompiledHost, lacking: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_TOOLS',
    host: address,
    step: 'observe',
    message: `${address} has no ${lacking.join(', no ')}, but this run needs that to check the machine.`,
    hint: 'Install coreutils, findutils, grep, sed, an awk, tar and util-linux on that machine.',
  });

const unreadableDataError = (host: CompiledHost, paths: readonly string[]): DeployError =>
  new DeployError({
    code: 'E_PERMISSION',
    host: host.address,
    step: 'observe',
    message: `The user ${host.ssh.user} cannot read ${paths.join(', ')} on ${host.address}, so its contents are unknown.`,
    hint: `To be root there, ${becomeRootHint(host)}.`,
  });

/**
 * Returns whether this program itself runs on the machine with this kernel boot id. The id also works inside a
 * container, and does not depend on the address or bastion through which the machine is reached.
 */
function isThisMachine(bootId: string): boolean {
  try {
    const file = process.env['BOOT_ID_FILE'] ?? '/proc/sys/kernel/random/boot_id';
    return bootId !== '' && readFileSync(file, 'utf8').trim() === bootId;
  } catch {
    // Only Linux has the file.
    return false;
  }
}

/** @param facts each `SERVICE PATH SECONDS`, from `report_mounted_files` */
function withChangedFiles(container: Container, facts: readonly string[]): Container {
  const changed_files = facts.flatMap(fact => {
    const [service, path = '', seconds] = fact.split(' ');
    const isMounted = service === container.service && Object.values(container.mount_sources_by_target).includes(path);
    return isMounted && Number(seconds) * 1000 > Date.parse(container.started_at) ? path : [];
  });
  return changed_files.length === 0 ? container : { ...container, changed_files };
}
