/** A Debian 13 with its own kernel and systemd, under qemu. Use it in a network namespace without a route out. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { vi } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { ip, shell } from '../lab/shell.ts';
import { imageOf, KINDS } from '../lab/starrocks-images.ts';
import { buildImageTar, buildTar } from '../stand-in/image.ts';

/** Emulation is slow. */
export const PATIENTLY = { timeout: 600_000, interval: 5000 };

/** The omitted features of processor and kernel are those that cost the most under emulation. */
const CPU = 'max,-erms,-la57,-pku,-pks,-smap,-smep';
const KERNEL_OPTIONS =
  'root=/dev/vda ro console=ttyS0 loglevel=4 mitigations=off init_on_alloc=0 cryptomgr.notests';
const DATA_DISK = 'virtio-blk-pci,drive=data';

/** Made by `main.ts`, while it still has the network. */
const base = (name: string): string => join(process.env['VM_BASE'] ?? '', name);

export const privateKeyOfVms = (): string => readFileSync(base('admin.key'), 'utf8');

export const startVmNetwork = (): Promise<void> =>
  ip('link set lo up', 'link add vms up type bridge', 'addr add 10.77.0.1/24 dev vms');

export class VirtualMachine {
  readonly address: string;
  readonly #number: number;
  readonly #folder: string;
  #qemu: ChildProcess | null = null;
  #ended: Promise<unknown> = Promise.resolve();

  constructor(number: 1 | 2, folder: string) {
    this.address = `10.77.0.1${number}`;
    this.#number = number;
    this.#folder = folder;
  }

  #file(name: string): string {
    return join(this.#folder, `${this.#number}.${name}`);
  }

  /** The output since the last boot. */
  get console(): string {
    return readFileSync(this.#file('console'), 'utf8');
  }

  async boot(dataDisk: 'attached' | 'absent' = 'attached'): Promise<void> {
    if (!existsSync(this.#file('root'))) await this.#create();

    const options = [
      ...[
        '-accel',
        'tcg',
        '-cpu',
        CPU,
        '-smp',
        '2',
        '-m',
        '4600',
        '-display',
        'none',
        '-vga',
        'none',
      ],
      ...[
        '-kernel',
        base('kernel'),
        '-initrd',
        base('initrd'),
        '-append',
        `${KERNEL_OPTIONS} systemd.hostname=vm${this.#number}`,
      ],
      ...[
        '-drive',
        `file=${this.#file('root')},if=none,id=root`,
        '-device',
        'virtio-blk-pci,drive=root',
      ],
      ...['-drive', `file=${this.#file('data')},format=raw,if=none,id=data`],
      ...(dataDisk === 'attached' ? ['-device', DATA_DISK] : []),
      ...[
        '-nic',
        `tap,ifname=tap${this.#number},script=no,downscript=no,model=virtio-net-pci,mac=52:54:00:77:00:0${this.#number}`,
      ],
      ...[
        '-device',
        'virtio-rng-pci',
        '-serial',
        `file:${this.#file('console')}`,
        '-monitor',
        'stdio',
      ],
    ];
    this.#qemu = spawn('qemu-system-x86_64', options, { stdio: ['pipe', 'ignore', 'inherit'] });
    this.#ended = once(this.#qemu, 'exit');
    await vi.waitFor(() => this.run('true'), PATIENTLY);
  }

  async #create(): Promise<void> {
    await shell`qemu-img create -q -f qcow2 -F raw -b ${base('disk')} ${this.#file('root')}`;
    await shell`mke2fs -q -t ext4 -L data ${this.#file('data')} 60G`;
    await ip(`tuntap add tap${this.#number} mode tap`, `link set tap${this.#number} master vms up`);
    writeFileSync(
      this.#file('known_hosts'),
      `${this.address} ${readFileSync(base('host-key'), 'utf8')}`,
    );
  }

  /** Runs a command as root, and returns its output. Throws if it fails. */
  async run(command: string, inputFile = '/dev/null'): Promise<string> {
    const options = [
      'BatchMode=yes',
      'ConnectTimeout=20',
      'ServerAliveInterval=20',
      `UserKnownHostsFile=${this.#file('known_hosts')}`,
    ];
    const ssh = [
      '-F',
      'none',
      '-i',
      base('admin.key'),
      ...options.flatMap(option => ['-o', option]),
      `admin@${this.address}`,
    ];
    return (
      await shell`ssh ${ssh} ${`sudo sh -c ${shellQuote(command)}`} <${inputFile}`
    ).stdout.trim();
  }

  async attachDataDisk(): Promise<void> {
    this.#qemu?.stdin?.write(`device_add ${DATA_DISK}\n`);
    await vi.waitFor(
      () => this.run('mountpoint /data || { mount /data && mountpoint /data; }'),
      PATIENTLY,
    );
  }

  /** Presses the power button, as a cloud does, and waits until the machine is off. */
  async shutDown(): Promise<void> {
    this.#qemu?.stdin?.write('system_powerdown\n');
    await this.#ended;
  }

  async cutPower(): Promise<void> {
    this.#qemu?.kill('SIGKILL');
    await this.#ended;
  }

  /** One image plays both nodes. It has the real clients, because each start of Node takes seconds here. */
  async importStandIn(version: string): Promise<void> {
    const [part, root] = [this.#file('tar'), this.#file('image')];
    const unpack = () => shell`mkdir -p ${root} && tar -xf ${part} -C ${root}`;
    for (const kind of KINDS) await buildImageTar(kind, part, { version }).then(unpack);
    await buildTar(part, ['node', 'curl', 'mysql']).then(unpack);

    await shell`tar -cf ${part} -C ${root} .`;
    await this.run(
      `docker import - ${imageOf('fe', version)} && docker tag ${imageOf('fe', version)} ${imageOf('be', version)}`,
      part,
    );
  }
}
