import { execFile, spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import {
  appendFileSync,
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  type FSWatcher,
  mkdirSync,
  mkdtempSync,
  renameSync,
  rmSync,
  symlinkSync,
  watch,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { MACHINE_FIX_PROCESS_NAME } from '#deploy/remote/machine/machines/make-change.ts';
import { buildStandIn, type StandInBundles } from '../stand-in/build.ts';
import { installClients, installKind } from '../stand-in/install.ts';
import { makeBare, programsOfChanges } from './bare-machine.ts';
import { killGroup } from './docker/container.ts';
import { Engine } from './docker/engine.ts';
import { keyPair } from './key-pair.ts';
import { playPacketFilter } from './packet-filter.ts';
import { SshServer, type Tap } from './ssh-server.ts';

type Environment = Readonly<Record<string, string>>;

export interface SandboxOptions {
  readonly hosts: number;
  /** The StarRocks release that the stand-in plays; the recommended one by default. */
  readonly version?: string;
  /** Last number of the first host's address, 127.0.0.N. */
  readonly first?: number;
  /** The first three numbers of the addresses; `127.0.0` by default. */
  readonly network?: string;
  /** Environment of the stand-in's processes, besides their usual pace; a function if the hosts differ. */
  readonly env?: Environment | ((address: string) => Environment);
  /** Sees everything that passes a host's SSH server. */
  readonly tap?: (address: string) => Tap;
  /** Added to each port of StarRocks. */
  readonly shift?: number;
  /** Hides StarRocks that runs on this machine for other reasons. */
  readonly hidesOthers?: true;
  /** The machines are new: Docker is not installed, and the settings are those of a new Linux. */
  readonly bare?: true;
  /** The machines have names, by which StarRocks registers their nodes. */
  readonly named?: true;
}

/** StarRocks' periods are divided by the speed, and a node is ready soon after its start. */
const PACE: Environment = { STANDIN_SPEED: '8', STANDIN_START_MS: '400' };

/** Nothing else usually listens on these addresses of a developer's machine. */
const FIRST = 31;
const STARROCKS_PORTS = {
  http_port: 8030,
  rpc_port: 9020,
  query_port: 9030,
  edit_log_port: 9010,
  be_port: 9060,
  be_http_port: 8040,
  heartbeat_service_port: 9050,
  brpc_port: 8060,
  starlet_port: 9070,
};
/** These ports are below those that the kernel assigns, so they are still free when a host boots again. */
const [SSH_PORT, DOCKER_PORT] = [19_022, 19_375];

/** Images that a deploy runs for `monitoring`. */
const isTool = (image: string): boolean =>
  /^(prom\/(prometheus|alertmanager)|grafana\/grafana):v?\d/.test(image);
const TOOL = join(import.meta.dirname, '../stand-in/tool.cjs');

/** A host reboots when this file appears in its folder. */
const REBOOTS = 'reboots';
/** Stands in for the boot id of the kernel, which all hosts share. */
const BOOT_ID = 'boot-id';

/** A `grep` that finds no process of StarRocks, as observe.sh looks for it. */
const HIDES_OTHERS = `#!/bin/sh
case "$*" in *StarRocksF*) exit 1 ;; esac
PATH=\${PATH#*:}
exec grep "$@"
`;

/** A `docker` that is there only once somebody has installed it. Until then, it gives observe.sh's name for that. */
const WITHOUT_DOCKER = `#!/bin/sh
[ -e "$HOME/machine/docker" ] || { echo not-installed >&2; exit 127; }
exec docker-client "$@"
`;

/**
 * A `getent` for the names of a sandbox. A container has a copy of the machine's /etc/hosts, from which the start script
 * takes the machine's name beside loopback addresses. Here all addresses are such, so the original is asked next.
 */
const KNOWS_NAMES = `#!/bin/sh
hosts=$HOME/etc/hosts
[ -z "$STARROCKS_ROOT" ] || hosts=$STARROCKS_ROOT/etc/hosts
[ "$2" != -- ] || shift
awk -v asked="$2" '{ for (i = 1; i <= NF && $i != "#"; i++) if ($i == asked) { print $1, $2; found = 1; exit } } END { exit !found * 2 }' "$hosts" "$HOME/etc/hosts"
`;

/** What an SSH client meets on a host. */
interface Login {
  /** Public key, OpenSSH text. */
  readonly hostKey: string;
  readonly folder: string;
  readonly env: Environment;
}

type Place = Pick<SandboxHost, 'address' | 'ip'>;

export class SandboxHost {
  /** Its address in cluster.yaml: a name if the sandbox has names. */
  readonly address: string;
  /** The loopback address on which everything listens. */
  readonly ip: string;
  readonly folder: string;
  readonly sshPort = SSH_PORT;
  /** Public key, OpenSSH text. */
  readonly hostKey: string;
  readonly engine: Engine;
  /** Its files are those of this machine. */
  readonly root = '/';
  readonly #env: Environment;
  readonly #ssh: SshServer;
  #power: FSWatcher | null = null;

  constructor({ address, ip }: Place, login: Login, engine: Engine, ssh: SshServer) {
    this.address = address;
    this.ip = ip;
    this.folder = login.folder;
    this.hostKey = login.hostKey;
    this.#env = login.env;
    this.engine = engine;
    this.#ssh = ssh;
  }

  get deployDir(): string {
    return join(this.folder, 'starrocks-ha');
  }

  /** Its entry in cluster.yaml. */
  get entry() {
    const host_key = this.hostKey.trim().split(' ').slice(0, 2).join(' ');
    const ssh = {
      ...(this.ip !== this.address && { ssh_host: this.ip }),
      port: this.sshPort,
      host_key,
    };
    return { address: this.address, deploy_dir: this.deployDir, ssh };
  }

  /** Runs a shell command as an SSH session does, but without SSH. */
  run(
    command: string,
  ): Promise<{ readonly code: number; readonly stdout: string; readonly stderr: string }> {
    return new Promise(resolve =>
      execFile(
        'sh',
        ['-c', command],
        { cwd: this.folder, env: this.#env },
        (error, stdout, stderr) =>
          resolve({ code: error === null ? 0 : Number(error.code ?? 255), stdout, stderr }),
      ),
    );
  }

  /** Number of SSH connections to this host so far. */
  get connections(): number {
    return this.#ssh.asked;
  }

  async boot(): Promise<void> {
    writeFileSync(join(this.folder, BOOT_ID), `${randomUUID()}\n`);
    this.#power ??= watch(this.folder, { persistent: false }, (_event, file) => {
      if (file === REBOOTS && existsSync(join(this.folder, REBOOTS))) void this.#reboot();
    });
    await this.engine.start();
    await this.#ssh.start();
  }

  async #reboot(): Promise<void> {
    rmSync(join(this.folder, REBOOTS));
    await this.kill();
    await this.boot();
  }

  /** Plays a power loss: every process ends at once. */
  async kill(): Promise<void> {
    await this.#ssh.cut();
    await this.engine.halt();
  }

  /** Ends everything for good. */
  async retire(): Promise<void> {
    this.#power?.close();
    await this.kill();
  }

  /** Closes the SSH server only; the machine itself goes on. */
  async closeSsh(): Promise<void> {
    await this.#ssh.stop();
  }

  async openSsh(): Promise<void> {
    await this.#ssh.start();
  }

  /** Cuts all SSH connections to this machine. It accepts new ones only after `mend()`. */
  sever(): void {
    this.#ssh.sever();
  }

  mend(): void {
    this.#ssh.mend();
  }

  /** Removes all containers and files, as on a new machine. */
  async wipe(): Promise<void> {
    await this.engine.clear();
    rmSync(this.deployDir, { recursive: true, force: true });
  }
}

/**
 * Hosts on loopback addresses with real SSH servers, and with stand-ins for Docker and StarRocks. Needs Linux, but no
 * root.
 */
export class Sandbox {
  readonly folder: string;
  readonly hosts: SandboxHost[] = [];
  readonly privateKey: string;
  readonly #publicKey: string;
  readonly #version: string;
  readonly #options: SandboxOptions;
  readonly #bundles: StandInBundles;
  readonly #pids: string;
  readonly #reaper: ReturnType<typeof spawn>;

  private constructor(options: SandboxOptions, folder: string, bundles: StandInBundles) {
    this.#options = options;
    this.#version = options.version ?? RECOMMENDED_RELEASE;
    this.folder = folder;
    this.#bundles = bundles;
    const key = keyPair();
    this.privateKey = key.private;
    this.#publicKey = key.public;
    this.#pids = join(folder, 'process-groups');
    writeFileSync(this.#pids, '');
    // If this process is killed, the standard input of the script closes, and the script ends what is left.
    const script =
      'cat >/dev/null; while read -r pid; do kill -9 -"$pid"; done <"$0" 2>/dev/null; rm -rf "$1"';
    this.#reaper = spawn('sh', ['-c', script, this.#pids, folder], {
      stdio: ['pipe', 'ignore', 'ignore'],
      detached: true,
    });
    this.#reaper.unref();
  }

  static async start(options: SandboxOptions): Promise<Sandbox> {
    if (process.platform !== 'linux') {
      throw new Error(
        'The sandbox needs Linux: elsewhere only 127.0.0.1 answers, and every host wants a loopback address of its own.',
      );
    }
    const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-sandbox-'));
    const sandbox = new Sandbox(options, folder, await buildStandIn(join(folder, 'bundles')));
    try {
      for (let index = 0; index < options.hosts; index += 1) await sandbox.addHost();
    } catch (error) {
      await sandbox.stop();
      throw error;
    }
    return sandbox;
  }

  async addHost(): Promise<SandboxHost> {
    const address = `${this.#options.network ?? '127.0.0'}.${(this.#options.first ?? FIRST) + this.hosts.length}`;
    await portsFree(address, this.#options.shift);
    const folder = join(this.folder, 'hosts', address);
    const bin = join(folder, 'bin');
    mkdirSync(bin, { recursive: true });
    copyFileSync(join(import.meta.dirname, 'docker/client.sh'), join(bin, 'docker'));
    chmodSync(join(bin, 'docker'), 0o755);
    installClients(bin, this.#bundles);
    // Without these, a reboot of a host would reboot this machine.
    const others = '[ "$1" = reboot ] || { PATH=${PATH#*:}; exec systemctl "$@"; }';
    for (const [name, first] of Object.entries({ systemctl: others, reboot: '' }))
      writeFileSync(join(bin, name), `#!/bin/sh\n${first}\n: >"$HOME/${REBOOTS}"\n`, {
        mode: 0o755,
      });
    if (this.#options.hidesOthers) writeFileSync(join(bin, 'grep'), HIDES_OTHERS, { mode: 0o755 });
    // Programs of this machine that forbid a reboot forbid none there.
    writeFileSync(join(bin, 'systemd-inhibit'), '#!/bin/sh\necho No inhibitors.\n', {
      mode: 0o755,
    });
    playPacketFilter(folder, bin);
    if (this.#options.named) this.#knowNames(folder, bin);
    const changes = programsOfChanges(folder);
    if (this.#options.bare) {
      renameSync(join(bin, 'docker'), join(bin, 'docker-client'));
      writeFileSync(join(bin, 'docker'), WITHOUT_DOCKER, { mode: 0o755 });
      makeBare(folder, bin, changes);
    }
    const { env } = this.#options;
    const path = [bin, process.env['PATH'] ?? ''].join(delimiter);
    const common = {
      PATH: path,
      HOME: folder,
      LANG: 'C.UTF-8',
      SANDBOX_DOCKER: `${address}/${DOCKER_PORT}`,
      BOOT_ID_FILE: join(folder, BOOT_ID),
      MACHINE_ROOT: join(folder, 'machine'),
    };
    const engine = new Engine({
      folder,
      address,
      port: DOCKER_PORT,
      published: image =>
        this.#ownImages.get(image) ??
        (this.#kindOf(image) !== null || isTool(image) ? image : null),
      unpack: async (image, root) => {
        const kind = this.#kindOf(image);
        if (kind !== null)
          installKind(root, kind, image.split(':').at(-1) ?? this.#version, this.#bundles);
        if (this.#options.named)
          cpSync(join(folder, 'etc'), join(root, 'etc'), { recursive: true });
      },
      entrypoint: image => (isTool(image) ? [process.execPath, TOOL] : []),
      env: root => ({
        ...common,
        STARROCKS_ROOT: root,
        STARROCKS_LOCALHOST: address,
        STANDIN_NODE: process.execPath,
        ...PACE,
        STANDIN_SAYS_SIMULATED: '1',
        ...(typeof env === 'function' ? env(address) : env),
      }),
      started: pid => appendFileSync(this.#pids, `${pid}\n`),
    });
    const hostKey = keyPair();
    const ssh = new SshServer({
      address,
      port: SSH_PORT,
      hostKey: hostKey.private,
      clientKey: this.#publicKey,
      env: command =>
        command.includes(MACHINE_FIX_PROCESS_NAME)
          ? { ...common, PATH: changes, CHANGE_PATH: changes }
          : common,
      folder,
      ...(this.#options.named && { addresses: this.#names }),
      ...(this.#options.tap === undefined ? {} : { tap: this.#options.tap(address) }),
    });
    const place = { address: this.#options.named ? nameAt(address) : address, ip: address };
    const host = new SandboxHost(
      place,
      { hostKey: hostKey.public, folder, env: common },
      engine,
      ssh,
    );
    await host.boot();
    this.hosts.push(host);
    return host;
  }

  /** Names of all machines that the sandbox may ever have. */
  get #names(): ReadonlyMap<string, string> {
    const { network = '127.0.0', first = FIRST } = this.#options;
    const addresses = Array.from({ length: 8 }, (_, at) => `${network}.${first + at}`);
    return new Map(addresses.map(address => [nameAt(address), address]));
  }

  #knowNames(folder: string, bin: string): void {
    mkdirSync(join(folder, 'etc'));
    const lines = [...this.#names].map(([name, address]) => `${address} ${name}\n`);
    writeFileSync(join(folder, 'etc/hosts'), `127.0.0.1 localhost\n${lines.join('')}`);
    mkdirSync(join(folder, 'machine/etc'), { recursive: true });
    symlinkSync(join(folder, 'etc/hosts'), join(folder, 'machine/etc/hosts'));
    writeFileSync(join(bin, 'getent'), KNOWS_NAMES, { mode: 0o755 });
  }

  readonly #ownImages = new Map<string, string>();

  /** Pushes an own image with the FE or BE of a release. A host that has pulled this reference before keeps what it has. */
  publishImage(reference: string, kind: 'fe' | 'be', release: string): void {
    this.#ownImages.set(reference, `starrocks/${kind}-ubuntu:${release}`);
  }

  #kindOf(image: string): 'fe' | 'be' | null {
    const kind = /^starrocks\/(fe|be)-ubuntu:\d+\.\d+\.\d+$/.exec(image)?.[1];
    return kind === 'fe' || kind === 'be' ? kind : null;
  }

  host(index: number): SandboxHost {
    const found = this.hosts[index];
    if (found === undefined) throw new Error(`no host ${index}`);
    return found;
  }

  /**
   * Returns a cluster.yaml for these hosts.
   * @param policy further top-level lines
   * @param perHost further keys of a host's entry, for example `, fe: none`
   */
  clusterYaml(
    policy = '',
    perHost: (host: SandboxHost, index: number) => string = () => '',
    named: readonly SandboxHost[] = this.hosts,
  ): string {
    const entries = named.map((host, index) => {
      const { address, deploy_dir, ssh } = host.entry;
      return `  - { address: ${address}, deploy_dir: ${deploy_dir}, ssh: { port: ${ssh.port}, host_key: "${ssh.host_key}" }${perHost(host, index)} }`;
    });
    return `cluster: sandbox
starrocks: { version: ${this.#version}, password: false }
master_host: ${named[0]?.address}
defaults: { resources: { memory: 2G, fe_heap: 512M }${this.#ports()} }
firewall: false
${policy}hosts:
${entries.join('\n')}
`;
  }

  #ports(): string {
    const { shift = 0 } = this.#options;
    const ports = Object.entries(STARROCKS_PORTS).map(([name, port]) => `${name}: ${port + shift}`);
    return shift === 0 ? '' : `, ports: { ${ports.join(', ')} }`;
  }

  /** Ends everything and removes the folder. */
  async stop(): Promise<void> {
    await Promise.all(this.hosts.map(host => host.retire()));
    for (const { pid } of this.hosts.flatMap(host => host.engine.containers))
      if (pid > 0) killGroup(pid);
    this.#reaper.stdin?.end();
    rmSync(this.folder, { recursive: true, force: true });
  }
}

const nameAt = (address: string): string => `db-${address.split('.').at(-1)}.sandbox`;

const isFree = (address: string, port: number): Promise<boolean> =>
  new Promise(resolve => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, address, () => server.close(() => resolve(true)));
  });

const portsOf = (shift: number): number[] => [
  ...Object.values(STARROCKS_PORTS).map(port => port + shift),
  SSH_PORT,
  DOCKER_PORT,
];

async function takenPort(address: string, shift: number): Promise<number | undefined> {
  for (const port of portsOf(shift)) if (!(await isFree(address, port))) return port;
  return undefined;
}

async function portsFree(address: string, shift = 0): Promise<void> {
  const port = await takenPort(address, shift);
  if (port === undefined) return;
  throw new Error(
    `Port ${port} is taken on ${address}: another program, or another sandbox, listens there. Stop it and start again.`,
  );
}

/**
 * Finds a place for a sandbox of so many hosts beside everything that listens on this machine: other addresses if another
 * sandbox has the usual ones, other ports if a program listens on all addresses.
 */
export async function freePlace(
  hosts: number,
  network = '127.0.0',
): Promise<Required<Pick<SandboxOptions, 'first' | 'shift'>>> {
  for (let shift = 0; shift <= 5000; shift += 100) {
    for (let first = FIRST; first < 200; first += 40) {
      const addresses = Array.from({ length: hosts }, (_, index) => `${network}.${first + index}`);
      const taken = await Promise.all(addresses.map(address => takenPort(address, shift)));
      if (taken.every(port => port === undefined)) return { first, shift };
    }
  }
  throw new Error(
    `No place on this machine has all ports of StarRocks free, with ${SSH_PORT} and ${DOCKER_PORT}.`,
  );
}
