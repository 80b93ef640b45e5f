import { link } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline/promises';
import type { ProcessPromise } from 'zx';
import { labRoot } from './available.ts';
import type { ImageConfig } from './real-images.ts';
import { ip, shell } from './shell.ts';

export interface CommandResult {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** A machine of a lab with its own network, processes and disk, an SSH server and, if wanted, a Docker Engine. */
export interface LabHost {
  readonly name: string;
  readonly address: string;
  /** Name of its network namespace, and of the control group of its containers. */
  readonly namespace: string;
  /** `ssh-ed25519 AAAA…` */
  readonly hostKey: string;
  /** Its entry in cluster.yaml. */
  readonly entry: { readonly address: string; readonly ssh: { readonly host_key: string } };
  /** Where a deploy puts its files on this host, by default. */
  readonly deployDir: string;
  /** The path of the host's files on this machine, until `kill`. */
  readonly root: string;
  /** Runs a shell command as root without SSH, so it works even while the host is partitioned. */
  run(command: string): Promise<CommandResult>;
  /** Cuts the network: at once, or at the moment when the given port closes. */
  partition(onceClosed?: number): Promise<void>;
  /** Restores the network. */
  heal(): Promise<void>;
  /** Plays a power loss: all processes end at once, and no connection is closed. The disk stays. */
  kill(): Promise<void>;
  /**
   * Boots again after `kill`; resolves when SSH and Docker answer. Containers restart by their restart policy. After
   * `systemctl reboot`, the host boots by itself.
   */
  boot(): Promise<void>;
  /** Gives it another address of the same network, between `kill` and `boot`. No file on any machine changes. */
  readdress(address: string): void;
  stopDocker(): Promise<void>;
  startDocker(): Promise<void>;
  /** Replaces a folder by a disk of `bytes` with the same content, and fills the rest of that disk. */
  fillDisk(path: string, bytes: number): Promise<void>;
  importImage(image: Image): Promise<void>;
}

export type Variables = Readonly<Record<string, string>>;

export interface Image {
  /** Tar file of a root file system. */
  readonly file: string;
  /** For example `starrocks/fe-ubuntu:4.2.0`. */
  readonly name: string;
  readonly config?: ImageConfig;
  /** It gets the lab's Node as /usr/bin/node, without a copy. */
  readonly borrowsNode?: boolean;
  /** It gets all files of this folder, without a copy: real images have gigabytes, and each machine has an engine. */
  readonly linksTo?: string;
}

/** A cable from the host to a bridge. */
export interface Cable {
  /** Name of the interface on the host. */
  readonly name: string;
  readonly bridge: string;
  /** Address with prefix length. */
  readonly address: string;
  /** The hardware address stays the same after a boot, because neighbours would use the old one for seconds. */
  readonly mac: string;
}

export interface Machine {
  readonly name: string;
  readonly address: string;
  readonly hostKey: string;
  /** Folder of its overlay and its Docker data. */
  readonly state: string;
  /** The lab's copy of Node, on the same disk. */
  readonly node: string;
  /** Name of its network namespace, and the start of its links' names. */
  readonly namespace: string;
  readonly cables: readonly Cable[];
  readonly docker: boolean;
}

const script = join(import.meta.dirname, 'host.sh');
const isolation = [
  '--mount',
  '--uts',
  '--pid',
  '--ipc',
  '--fork',
  '--kill-child',
  '--propagation',
  'private',
];

/** Returns a host that is switched off; `boot` starts it. */
export function hostOf(machine: Machine): LabHost {
  return new Host(machine);
}

class Host implements LabHost {
  readonly name: string;
  readonly hostKey: string;
  readonly deployDir = '/opt/starrocks-ha';
  #machine: Machine;
  #running: { readonly pid: number; readonly ended: ProcessPromise } | null = null;

  constructor(machine: Machine) {
    this.name = machine.name;
    this.hostKey = machine.hostKey;
    this.#machine = machine;
  }

  get address(): string {
    return this.#machine.address;
  }

  get namespace(): string {
    return this.#machine.namespace;
  }

  get entry(): LabHost['entry'] {
    return { address: this.address, ssh: { host_key: this.hostKey } };
  }

  readdress(address: string): void {
    if (this.#running !== null) throw new Error(`${this.name} runs`);
    const cables = this.#machine.cables.map(one => ({
      ...one,
      address: one.address.replace(`${this.address}/`, `${address}/`),
    }));
    this.#machine = { ...this.#machine, address, cables };
  }

  async boot(): Promise<void> {
    if (this.#running !== null) throw new Error(`${this.name} runs already`);
    await this.#plugIn();
    const { state, name, docker, cables, namespace } = this.#machine;
    const addresses = cables.map(cable => `${cable.name}=${cable.address}`);
    const args = [state, labRoot, name, docker ? 'yes' : 'no', ...addresses];
    // If the test process dies, the kernel kills the host too, because nobody else would.
    const ended = shell({ stdio: ['ignore', 'pipe', 'pipe'], nothrow: true })`
      exec setpriv --pdeathsig KILL nsenter --net=/run/netns/${namespace} unshare ${isolation} bash ${script} ${args}`;
    let pid = 0;
    for await (const line of createInterface({ input: ended.stdout })) {
      if (line.startsWith('pid ')) pid = Number(line.slice(4));
      if (line === 'ready') {
        this.#running = { pid, ended };
        void ended.then(() => this.#reboot(pid));
        return;
      }
    }
    throw new Error(`${name} does not boot: ${(await ended).stdall}`);
  }

  /** Boots again if the machine went down by itself. */
  async #reboot(pid: number): Promise<void> {
    if (this.#running?.pid !== pid) return;
    this.#running = null;
    await this.#unplug();
    await this.boot();
  }

  async kill(): Promise<void> {
    if (this.#running === null) return;
    const { pid, ended } = this.#running;
    this.#running = null;
    // Cut the network first, because a machine that loses power does not close its connections.
    await this.partition();
    process.kill(pid, 'SIGKILL');
    await ended;
    await this.#unplug();
  }

  async run(command: string): Promise<CommandResult> {
    const namespaces = ['--mount', '--uts', '--net', '--ipc', '--pid'];
    const { exitCode, stdout, stderr } = await shell({
      nothrow: true,
    })`nsenter --target ${this.#pid} ${namespaces} sh -c ${command}`;
    return { code: exitCode ?? 255, stdout, stderr };
  }

  async partition(onceClosed?: number): Promise<void> {
    const down = this.#links.map(link => `link set ${link} down`);
    if (onceClosed === undefined) return ip(...down);
    // One process waits and cuts: on a busy machine a second process would start too late.
    await shell({ input: down.join('\n') })`
      while (exec 3<>/dev/tcp/${this.address}/${onceClosed}) 2>/dev/null; do sleep 0.01; done
      exec ip -batch -`;
  }

  heal(): Promise<void> {
    return ip(...this.#links.map(link => `link set ${link} up`));
  }

  async stopDocker(): Promise<void> {
    await this.#must('lab-dockerd stop');
  }

  async startDocker(): Promise<void> {
    await this.#must('lab-dockerd start');
  }

  async fillDisk(path: string, bytes: number): Promise<void> {
    const copy = '/run/lab-disk';
    await this.#must(`mkdir -p ${path} ${copy}
      mount -t tmpfs -o size=${bytes} tmpfs ${copy}
      cp -a ${path}/. ${copy}
      mount --move ${copy} ${path}
      ! cat /dev/zero 2>/dev/null >${path}/lab-filler`);
  }

  async importImage(image: Image): Promise<void> {
    const { file, name, config = {}, borrowsNode, linksTo } = image;
    const docker = dockerOf(this);
    await shell`${docker} import ${instructionsOf(config).flatMap(line => ['--change', line])} ${file} ${name}`;
    if (borrowsNode || linksTo !== undefined) await this.#linkIntoImage(image);
    // Docker 20.10 takes no stop signal with `import`, but `commit` keeps that of a container.
    if (config.StopSignal)
      await shell`id=$(${docker} create --stop-signal ${config.StopSignal} ${name}) && ${docker} commit $id ${name} && ${docker} rm $id`;
  }

  async #linkIntoImage({ name, borrowsNode, linksTo }: Image): Promise<void> {
    const docker = dockerOf(this);
    const { stdout } =
      await shell`${docker} image inspect --format ${'{{.GraphDriver.Data.UpperDir}}'} ${name}`;
    const layer = join(this.#machine.state, stdout.trim().replace('/var/lib/', ''));
    if (borrowsNode) await link(this.#machine.node, join(layer, 'usr/bin/node'));
    if (linksTo !== undefined) await shell`cp --archive --link ${linksTo}/. ${layer}`;
  }

  get root(): string {
    return `/proc/${this.#pid}/root`;
  }

  get #pid(): number {
    if (this.#running === null) throw new Error(`${this.name} is switched off`);
    return this.#running.pid;
  }

  get #links(): readonly string[] {
    return this.#machine.cables.map((_, index) => linkName(this.#machine, index));
  }

  async #must(command: string): Promise<void> {
    const { code, stdout, stderr } = await this.run(`set -e; ${command}`);
    if (code !== 0)
      throw new Error(`${this.name}: ${command}: exit code ${code}: ${stdout}${stderr}`);
  }

  /**
   * Each boot gets a new network namespace, because sockets of killed processes would live on in the old one for
   * minutes.
   */
  #plugIn(): Promise<void> {
    const { namespace, cables } = this.#machine;
    return ip(
      `netns add ${namespace}`,
      ...cables.flatMap(({ name, bridge, mac }, index) => {
        const link = linkName(this.#machine, index);
        return [
          `link add ${link} type veth peer name ${name} address ${mac} netns ${namespace}`,
          `link set ${link} master ${bridge}`,
          `link set ${link} up`,
        ];
      }),
    );
  }

  #unplug(): Promise<void> {
    return ip(
      ...this.#links.map(link => `link delete ${link}`),
      `netns delete ${this.#machine.namespace}`,
    );
  }
}

function linkName(machine: Machine, index: number): string {
  return index === 0 ? machine.namespace : `${machine.namespace}x${index}`;
}

/** The words of a docker command for the engine of this host. It runs outside, where it sees the files of this machine. */
export const dockerOf = ({ root }: LabHost): string[] => [
  'docker',
  '--host',
  `unix://${root}/run/docker.sock`,
];

/** Returns the lines of a Dockerfile that give an image this configuration. */
function instructionsOf({ Env, Entrypoint, Cmd, WorkingDir, User }: ImageConfig): string[] {
  return [
    ...(Env ?? []).map(pair => `ENV ${pair.replace(/(?<==).*/s, value => JSON.stringify(value))}`),
    ...(Entrypoint ? [`ENTRYPOINT ${JSON.stringify(Entrypoint)}`] : []),
    ...(Cmd ? [`CMD ${JSON.stringify(Cmd)}`] : []),
    ...(WorkingDir ? [`WORKDIR ${WorkingDir}`] : []),
    ...(User ? [`USER ${User}`] : []),
  ];
}
