import {
  type MachineChange,
  type MachineCheckInput,
  type ProbedHost,
  runCommandChange,
} from './condition.ts';

/**
 * The install command of each family of distributions. The first pattern that matches ID or ID_LIKE of os-release wins.
 */
const MANAGERS: readonly (readonly [RegExp, readonly string[]])[] = [
  [/\b(?:debian|ubuntu)\b/, ['apt-get', 'install', '-y']],
  [/\b(?:rhel|fedora|centos|amzn)\b/, ['dnf', 'install', '-y']],
  [/\b(?:suse|sles|opensuse\S*)\b/, ['zypper', 'install', '-y']],
  [/\barch\b/, ['pacman', '-S', '--noconfirm']],
  [/\balpine\b/, ['apk', 'add']],
];

const factOf = ({ probeAnswer }: ProbedHost, name: string): string =>
  probeAnswer?.machineFacts[name] ?? '';

/** Returns ID, ID_LIKE and VERSION_ID from the machine's /etc/os-release, such as `ubuntu debian 24.04`. */
const systemOf = (examined: ProbedHost): string => factOf(examined, 'system');

/** The repositories of these releases are gone or incomplete, and release 7 of RHEL has no dnf. */
const hasEnded = (examined: ProbedHost): boolean =>
  /^debian (?:\d|1[01])\b|\b(?:rhel|centos)\b.* [67](?:\.\d+)*$/.test(systemOf(examined).trim());

export const RUNC_PROBE = { runc_package: 'rpm -q runc >/dev/null 2>&1 && echo installed' };

/** Docker's package containerd.io conflicts with runc, which podman may need for other people's containers. */
const hasRunc = (examined: MachineCheckInput): boolean =>
  factOf(examined, 'runc_package') === 'installed';

/** Updates the package lists, which a new machine lacks. A failure is ignored: one broken repository does no harm. */
const UPDATE_PACKAGE_LISTS: MachineChange = { kind: 'try', commandWords: ['apt-get', 'update'] };

/**
 * Returns the changes that install these packages; [] if the distribution is unknown. The packages must have the same
 * names on every distribution.
 */
export function installPackages(
  examined: ProbedHost,
  ...packages: readonly string[]
): MachineChange[] {
  const manager = MANAGERS.find(([pattern]) => pattern.test(systemOf(examined)))?.[1];
  if (manager === undefined || hasEnded(examined)) return [];

  return [
    ...(manager[0] === 'apt-get' ? [UPDATE_PACKAGE_LISTS] : []),
    runCommandChange(...manager, ...packages),
  ];
}

export const DOCKER_INSTALL_URL = 'https://docs.docker.com/engine/install/';

/**
 * Returns the distribution's own packages for Compose v2; null if it has none. Debian has v2 since release 13, under
 * the name that v1 had. Its `docker` command is a separate package, which apt skips if recommended packages are off.
 */
function distributionComposePackages(examined: MachineCheckInput): readonly string[] | null {
  const system = systemOf(examined);
  if (/^ubuntu\b/.test(system)) return ['docker-compose-v2'];
  return Number(/^debian (\d+)/.exec(system)?.[1] ?? 0) >= 13
    ? ['docker-compose', 'docker-cli']
    : null;
}

/** Docker's own repository, for distributions without Docker Engine or without Compose v2. */
const REPOSITORY = 'https://download.docker.com/linux';
const REPOSITORY_PACKAGES = [
  'docker-ce',
  'docker-ce-cli',
  'containerd.io',
  'docker-compose-plugin',
];
const DEBIAN_SUITES: Readonly<Record<string, string>> = { 12: 'bookworm' };

/** Returns the changes that add Docker's repository; [] if it has none for this distribution. */
function addDockerRepository(system: string): MachineChange[] {
  const suite = DEBIAN_SUITES[/^debian (\d+)/.exec(system)?.[1] ?? ''];
  if (suite !== undefined) {
    const key = '/etc/apt/keyrings/docker.asc';
    const source = [
      'Types: deb',
      `URIs: ${REPOSITORY}/debian`,
      `Suites: ${suite}`,
      'Components: stable',
      `Signed-By: ${key}`,
    ];
    return [
      UPDATE_PACKAGE_LISTS,
      runCommandChange('apt-get', 'install', '-y', 'ca-certificates', 'curl'),
      runCommandChange('install', '-d', '/etc/apt/keyrings'),
      runCommandChange('curl', '-fsSL', '-o', key, `${REPOSITORY}/debian/gpg`),
      { kind: 'write', path: '/etc/apt/sources.list.d/docker.sources', lines: source },
    ];
  }

  const family = /^(fedora|rhel|centos|rocky|almalinux)\b/.exec(system)?.[1];
  if (family === undefined) return [];

  const name = family === 'fedora' || family === 'rhel' ? family : 'centos';
  return [
    runCommandChange(
      'curl',
      '-fsSL',
      '-o',
      '/etc/yum.repos.d/docker-ce.repo',
      `${REPOSITORY}/${name}/docker-ce.repo`,
    ),
  ];
}

/** The release of the running kernel if it lacks the module that Docker's first firewall rule needs; otherwise ''. */
export const KERNEL_WITHOUT_MODULE_PROBE = {
  kernel_without_addrtype:
    '[ -d "$machine_root/sys/module/xt_addrtype" ] || modinfo xt_addrtype >/dev/null 2>&1 || uname -r',
};

/**
 * Returns the package with that module, if the machine needs it. RHEL 10 and its relatives have moved the module there, and
 * Docker's packages do not ask for it (docker/docker-ce-packaging#1340). Without a release in its name, dnf would install
 * it for the newest kernel, which does not run yet.
 */
function missingModulePackages(examined: MachineCheckInput): string[] {
  const kernel = factOf(examined, 'kernel_without_addrtype');
  const release = Number(/\b(?:rhel|centos)\b.* (\d+)[\d.]*$/.exec(systemOf(examined))?.[1] ?? 0);
  return release >= 10 && /^\d[\w.+-]*$/.test(kernel) ? [`kernel-modules-extra-${kernel}`] : [];
}

/** Returns the words that follow the advice to install or start Docker; '' if it needs no further package. */
export const modulesAdvice = (examined: MachineCheckInput): string =>
  missingModulePackages(examined).length === 0
    ? ''
    : ', with kernel-modules-extra. If dnf no longer has that for the running kernel, update the kernel and reboot first';

/** The package is only tried, because a Docker that was set up for nftables starts without it. */
export const startDocker = (examined: MachineCheckInput): MachineChange[] => [
  ...missingModulePackages(examined).map(
    (name): MachineChange => ({ kind: 'try', commandWords: ['dnf', 'install', '-y', name] }),
  ),
  runCommandChange('systemctl', 'enable', '--now', 'docker'),
];

/** Returns the changes that install Docker Engine with Compose v2 and start it; [] if the distribution is unknown. */
export function installDocker(examined: MachineCheckInput): {
  readonly sourcePhrase: string;
  readonly changes: readonly MachineChange[];
} {
  const compose = distributionComposePackages(examined);
  if (compose !== null)
    return {
      sourcePhrase: '',
      changes: [...installPackages(examined, 'docker.io', ...compose), ...startDocker(examined)],
    };

  const addRepository = addDockerRepository(systemOf(examined));
  if (addRepository.length === 0 || hasEnded(examined) || hasRunc(examined))
    return { sourcePhrase: '', changes: [] };

  return {
    sourcePhrase: " from Docker's own repository",
    changes: [
      ...addRepository,
      ...installPackages(examined, ...REPOSITORY_PACKAGES),
      ...startDocker(examined),
    ],
  };
}

/** Names the recipe that needs neither packages nor the internet on the machine. */
export const STATIC_DOCKER_RECIPE =
  'the recipe with static binaries on the manual’s page "Prepare machines"';

/** Returns the words that follow "Install Docker Engine …" in the advice, where `doctor --fix` cannot install it. */
export function manualDockerAdvice(examined: MachineCheckInput): string {
  if (systemOf(examined) === '') return `: ${DOCKER_INSTALL_URL}`;
  if (hasEnded(examined))
    return ` by hand, or upgrade the system: its release has ended, and its packages may be gone. Follow ${STATIC_DOCKER_RECIPE}`;
  if (hasRunc(examined))
    return ` by hand: Docker's packages conflict with runc, which podman may use. Remove both if nobody needs them, and follow ${DOCKER_INSTALL_URL}`;
  return ` by hand: \`doctor --fix\` does that only on Debian from 12 on, Ubuntu, Fedora, RHEL, CentOS, Rocky Linux and AlmaLinux. Follow ${STATIC_DOCKER_RECIPE}, or ${DOCKER_INSTALL_URL}`;
}

/**
 * Returns the changes that install Compose from the same source as the Docker engine, because a distribution's packages
 * and Docker's own do not mix; [] if no such package is known.
 */
export function installCompose(examined: MachineCheckInput): MachineChange[] {
  const engine = factOf(examined, 'docker_package');
  if (engine === 'docker-ce') return installPackages(examined, 'docker-compose-plugin');

  const compose = engine === 'docker.io' ? distributionComposePackages(examined) : null;
  return compose === null ? [] : installPackages(examined, ...compose);
}

/** Returns the changes that start an NTP client. Installs chrony if there is none; Fedora's family calls it chronyd. */
export function enableTimeSync(examined: ProbedHost): MachineChange[] {
  const client = factOf(examined, 'ntp_client');
  if (client === 'off') return [runCommandChange('timedatectl', 'set-ntp', 'true')];

  const install = client === 'on' ? [] : installPackages(examined, 'chrony');
  const service = /\b(?:debian|ubuntu)\b/.test(systemOf(examined)) ? 'chrony' : 'chronyd';
  return install.length === 0
    ? []
    : [...install, runCommandChange('systemctl', 'enable', '--now', service)];
}
