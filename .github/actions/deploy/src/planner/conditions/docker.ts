import { formatBytes, gibibyte } from '#compiler/base/byte-size.ts';
import { spellCommand } from '#compiler/base/command-text.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { allServicesOf, nodeServicesOf } from '../world/nodes/placement.ts';
import {
  automaticFix,
  type ConditionFix,
  conditionFromShellProbes,
  type MachineChange,
  type MachineCheckInput,
  type MachineCondition,
  runCommandChange,
  shellCommandOfChanges,
} from './condition.ts';
import { BRIDGE_SETTING, DEFAULT_BRIDGE_RANGE } from './docker-bridges.ts';
import {
  DOCKER_INSTALL_URL,
  installCompose,
  installDocker,
  installPackages,
  KERNEL_WITHOUT_MODULE_PROBE,
  manualDockerAdvice,
  modulesAdvice,
  RUNC_PROBE,
  startDocker,
} from './packages.ts';

/** Points to Docker's instructions if there is no command to offer. */
const linkUnlessAutomatic = (changes: readonly MachineChange[]): string =>
  changes.length === 0 ? `: ${DOCKER_INSTALL_URL}` : '';

/** A plan has not asked for the machine's distribution, so only `doctor` can choose the packages. */
const leftToDoctor = (todo: string): ConditionFix => ({
  todo,
  command: spellCommand('doctor --fix'),
});

const INSTALL_COMPOSE = 'Install the Compose plugin (v2) from where Docker Engine came';

function updateCompose(examined: MachineCheckInput): ConditionFix {
  if (examined.probeAnswer === undefined) return leftToDoctor(INSTALL_COMPOSE);

  const changes = installCompose(examined);
  return automaticFix(`${INSTALL_COMPOSE}${linkUnlessAutomatic(changes)}`, changes);
}

function repairDocker(examined: MachineCheckInput): ConditionFix {
  const { docker } = examined.machine;
  if (docker.known) return updateCompose(examined);
  if (docker.fix !== undefined) return { todo: docker.fix.replace(/\.$/, ''), command: '' };
  if (docker.cause === 'no-compose') return updateCompose(examined);
  if (docker.cause === 'not-installed') return installDockerFix(examined);

  // Installing Docker would replace podman's `docker` command, and podman may run other containers.
  if (docker.cause === 'podman')
    return { todo: `${INSTALL_DOCKER}: ${DOCKER_INSTALL_URL}`, command: '' };

  return automaticFix(
    `Start Docker, also at each boot${modulesAdvice(examined)}`,
    startDocker(examined),
  );
}

const INSTALL_DOCKER = 'Install Docker Engine and the Compose plugin (v2)';

function installDockerFix(examined: MachineCheckInput): ConditionFix {
  if (examined.probeAnswer === undefined) return leftToDoctor(INSTALL_DOCKER);

  const { sourcePhrase, changes } = installDocker(examined);
  if (changes.length === 0)
    return { todo: `${INSTALL_DOCKER}${manualDockerAdvice(examined)}`, command: '' };

  const todo = `${INSTALL_DOCKER}${sourcePhrase}${modulesAdvice(examined)}`;
  const { docker_conf: conf, docker_bridge_conf: bridge } = examined.probeAnswer.machineFacts;
  if (conf === 'none' || bridge === 'blank') {
    const settings = writeDockerSettings(`${LIVE_RESTORE}, ${BRIDGE_SETTING}`);
    return {
      ...automaticFix(todo, [...settings, ...changes]),
      alsoDoes: `${SWITCH_ON_LIVE_RESTORE}, and ${MOVE_BRIDGE}`,
    };
  }

  if (bridge !== 'unset') return automaticFix(todo, changes);
  return {
    ...automaticFix(todo, [ADD_BRIDGE_SETTING, ...changes]),
    alsoDoes: `Edit ${DAEMON_JSON} to ${MOVE_BRIDGE}`,
  };
}

const SWITCH_ON_LIVE_RESTORE = 'Keep containers running while Docker restarts (live-restore)';
const MOVE_BRIDGE = `keep Docker's bridge out of ${DEFAULT_BRIDGE_RANGE}`;

const DAEMON_JSON = '/etc/docker/daemon.json';
const LIVE_RESTORE = '"live-restore": true';

/** Use it only where daemon.json has no settings yet, because it would overwrite them. */
const writeDockerSettings = (settings: string): MachineChange[] => [
  runCommandChange('install', '-d', '/etc/docker'),
  { kind: 'write', path: DAEMON_JSON, lines: [`{ ${settings} }`] },
];

/** For a daemon.json that was written before Docker came, often for a mirror. The old file stays beside it. */
const ADD_BRIDGE_SETTING = runCommandChange(
  'sed',
  '-i.before-starrocks-ha',
  `0,/{/s|{|{ ${BRIDGE_SETTING},|`,
  DAEMON_JSON,
);

const DAEMON_JSON_PROBES = {
  docker_conf: `if [ -e "$machine_root${DAEMON_JSON}" ]; then echo own; else echo none; fi`,
  // `set` if the file decides the range of the bridge, and `blank` if it has no key.
  docker_bridge_conf: `awk '/"/ { state = "unset" } /"(bip|bridge|fixed-cidr|default-address-pools)"/ { is_set = 1 } END { print (is_set ? "set" : state == "" ? "blank" : state) }' "$machine_root${DAEMON_JSON}" 2>/dev/null`,
};

export const DOCKER_WORKS: MachineCondition = {
  name: 'Docker Engine',
  appliesTo: 'all',
  checkedBefore: 'anything',
  refusalCode: 'E_DOCKER',
  factCommands: null,
  findFault: ({ host, machine: { docker } }) =>
    !docker.known && `Docker cannot be used on ${host.address}: ${docker.reason}.`,
  whyItMatters: 'Without it, containers can be neither seen nor started.',
  factCommandsOfFix: {
    docker_package: 'docker_package',
    ...DAEMON_JSON_PROBES,
    ...RUNC_PROBE,
    ...KERNEL_WITHOUT_MODULE_PROBE,
  },
  fix: repairDocker,
};

/** Bit number of the Linux capability that lets Docker give a container higher ulimits than Docker itself has. */
const CAP_SYS_RESOURCE = 24n;

/** Open files that the compiled containers of a machine ask for: `ulimits.nofile` of cluster.yaml. */
const requestedOpenFiles = ({ files }: MachineCheckInput): number =>
  Number(/^NOFILE=(\d+)$/m.exec(files?.get('.env')?.toString() ?? '')?.[1] ?? 655_350);

export const DOCKER_ALLOWS_ULIMITS = conditionFromShellProbes({
  name: 'limits that Docker may give',
  appliesTo: 'nodes',
  checkedBefore: 'add',
  refusalCode: null,
  factCommands: {
    docker_nofile: `awk '/^Max open files/ { print $5 }' "/proc/$(pid_of dockerd)/limits" 2>/dev/null`,
    docker_caps: `sed -n 's/^CapEff:[[:space:]]*//p' "/proc/$(pid_of dockerd)/status" 2>/dev/null`,
  },
  findFault: ({ docker_nofile: limit, docker_caps: capabilities }, examined) => {
    if (!/^\d+ [0-9a-f]+$/.test(`${limit} ${capabilities}`)) return null;

    const mayRaiseLimit = ((BigInt(`0x${capabilities}`) >> CAP_SYS_RESOURCE) & 1n) === 1n;
    const requested = requestedOpenFiles(examined);
    const fault = `Docker on ${examined.host.address} may give ${limit} open files, but containers ask for ${requested}.`;
    return !mayRaiseLimit && Number(limit) < requested && fault;
  },
  whyItMatters:
    'Docker does not start a container that asks for more open files than Docker may give.',
  fix: {
    todo: 'Lower `ulimits` in cluster.yaml, or write `LimitNOFILE=1048576` below [Service] and restart Docker',
    command: 'sudo systemctl edit docker',
  },
});

const missingImages = (
  services: readonly { readonly image: string }[],
  { machine }: Pick<MachineCheckInput, 'machine'>,
): string[] =>
  [...new Set(services.map(({ image }) => image))].filter(
    image => (machine.image_ids_by_reference[image] ?? null) === null,
  );

/** Whether a deploy has to get an image of StarRocks onto the machine. */
export const lacksNodeImage = (examined: Pick<MachineCheckInput, 'host' | 'machine'>): boolean =>
  missingImages(nodeServicesOf(examined.host), examined).length > 0;

/** Reads the fact `docker_space`; null if the machine could not tell. */
export function parseDockerSpace(
  fact = '',
): { readonly freeBytes: number; readonly folder: string } | null {
  const [, kib, folder = ''] = /^(\d+) (.+)$/.exec(fact) ?? [];
  return kib === undefined ? null : { freeBytes: Number(kib) * 1024, folder };
}

const COMFORTABLE_BYTES = 10 * gibibyte;
/** With less, a pull of StarRocks would fill the disk, under the nodes that run there. */
const LEAST_BYTES_FOR_A_PULL = 2 * gibibyte;

export const DOCKER_HAS_SPACE = conditionFromShellProbes({
  name: 'space for images',
  appliesTo: 'all',
  checkedBefore: 'pull',
  refusalCode: examined => {
    const space = parseDockerSpace(examined.probeAnswer?.machineFacts['docker_space']);
    const isTooFullForPull = space !== null && space.freeBytes < LEAST_BYTES_FOR_A_PULL;
    return isTooFullForPull && lacksNodeImage(examined) ? 'E_DISK_FULL' : null;
  },
  factCommands: { docker_space: 'docker_space' },
  findFault: ({ docker_space }, { host }) => {
    const space = parseDockerSpace(docker_space);
    if (space === null) return null;

    const free = formatBytes(space.freeBytes);
    return (
      space.freeBytes < COMFORTABLE_BYTES &&
      `The disk of ${space.folder} on ${host.address} has ${free} free.`
    );
  },
  whyItMatters:
    "Docker's images need several GB there, and without space containers cannot write outside of their data folders.",
  fix: {
    todo: 'Big queries and refreshes of materialized views spill there too. Remove old container logs, and the images that no container uses if you can get them again',
    command: 'docker system df && docker image prune --all',
  },
});

/** Before this release, Docker's seccomp profile refuses `clone3`, with which the images' libc starts threads. */
const OLDEST_DOCKER = '20.10.10';

export const DOCKER_IS_RECENT: MachineCondition = {
  name: 'version of Docker',
  appliesTo: 'nodes',
  checkedBefore: 'add',
  // A distribution may have patched an older release.
  refusalCode: null,
  factCommands: null,
  findFault: ({ host, machine: { docker } }) => {
    const [version] = (docker.known && /^\d+\.\d+\.\d+/.exec(docker.value.engine_version)) || [];
    if (version === undefined) return null;
    return (
      compareReleases(version, OLDEST_DOCKER) < 0 && `Docker on ${host.address} is ${version}.`
    );
  },
  whyItMatters: `Before Docker ${OLDEST_DOCKER}, Java cannot start in the images of StarRocks.`,
  fix: { todo: `Upgrade Docker Engine: ${DOCKER_INSTALL_URL}`, command: '' },
};

export const DOCKER_CONDITIONS: readonly MachineCondition[] = [
  DOCKER_WORKS,
  DOCKER_IS_RECENT,
  {
    name: 'Compose v2',
    appliesTo: 'all',
    checkedBefore: 'anything',
    refusalCode: 'E_DOCKER',
    factCommands: null,
    findFault: ({ host, machine: { docker } }) => {
      if (!docker.known) return null;

      const version = docker.value.compose_version;
      return /^v?[01]\./.test(version) && `Compose on ${host.address} is ${version}.`;
    },
    whyItMatters: 'A deploy starts containers with Compose v2.',
    fix: updateCompose,
  },
  conditionFromShellProbes({
    name: 'Docker starts at boot',
    appliesTo: 'all',
    checkedBefore: 'reboot',
    refusalCode: null,
    factCommands: { docker_restarts_at_boot: 'timeout 3 systemctl is-enabled docker 2>/dev/null' },
    findFault: ({ docker_restarts_at_boot: state }, { host }) =>
      state === ''
        ? null
        : state !== 'enabled' && `Docker on ${host.address} does not start at boot (${state}).`,
    whyItMatters: 'After a reboot, all nodes there stay down until somebody starts it.',
    fix: automaticFix('Let Docker start at boot', [
      runCommandChange('systemctl', 'enable', 'docker'),
    ]),
  }),
  conditionFromShellProbes({
    name: 'containers outlive Docker',
    appliesTo: 'nodes',
    checkedBefore: null,
    refusalCode: null,
    factCommands: { live_restore: `ask_docker info --format '{{.LiveRestoreEnabled}}'` },
    findFault: ({ live_restore }, { host }) =>
      live_restore === ''
        ? null
        : live_restore !== 'true' && `Containers on ${host.address} stop with Docker.`,
    whyItMatters:
      'An update of Docker restarts all nodes there, and perhaps on all machines in the same minute.',
    factCommandsOfFix: {
      ...DAEMON_JSON_PROBES,
      docker_swarm: `ask_docker info --format '{{.Swarm.LocalNodeState}}'`,
    },
    fix: ({ probeAnswer }) => {
      const { docker_conf: conf, docker_swarm: swarm } = probeAnswer?.machineFacts ?? {};
      const reload = runCommandChange('systemctl', 'reload', 'docker');

      // In a swarm, Docker does not start with live-restore.
      if (conf === 'none' && swarm === 'inactive')
        return automaticFix(SWITCH_ON_LIVE_RESTORE, [...writeDockerSettings(LIVE_RESTORE), reload]);

      return {
        todo: 'Write `"live-restore": true` into /etc/docker/daemon.json',
        command: shellCommandOfChanges([reload]),
      };
    },
  }),
  DOCKER_ALLOWS_ULIMITS,
  {
    name: 'images',
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: null,
    findFault: ({ host, machine }) => {
      const absent = missingImages(allServicesOf(host), { machine });
      return absent.length > 0 && `Images are missing on ${host.address}: ${absent.join(', ')}.`;
    },
    whyItMatters: 'A deploy must fetch them first, which takes a few minutes.',
    fix: ({ host, fleet }) => {
      if (fleet.desired.images_over_ssh)
        return {
          todo: 'Let the deploy send them over SSH, from the Docker of the computer that runs it',
          command: '',
        };

      const pulls = new Set(
        allServicesOf(host).map(({ image }) => `docker pull ${shellQuote(image)}`),
      );
      return { todo: 'Pull them in advance, to save that time', command: [...pulls].join(' && ') };
    },
  },
  DOCKER_HAS_SPACE,
  conditionFromShellProbes({
    name: 'programs that a deploy uses',
    appliesTo: 'all',
    checkedBefore: 'start',
    refusalCode: 'E_TOOLS',
    factCommands: { missing_tools: 'missing_tools' },
    findFault: ({ missing_tools: missing }, { host }) =>
      missing !== '' && `${host.address} has no ${missing.trim().split(' ').join(', no ')}.`,
    whyItMatters: 'A deploy runs these programs there.',
    fix: examined =>
      automaticFix(
        'Install coreutils, findutils, grep, sed, an awk, tar and util-linux',
        installPackages(
          examined,
          'coreutils',
          'findutils',
          'grep',
          'sed',
          'gawk',
          'tar',
          'util-linux',
        ),
      ),
  }),
];
