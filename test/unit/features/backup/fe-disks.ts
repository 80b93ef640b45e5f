import { spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { StreamingConnection } from '#deploy/remote/ssh/connection.ts';
import { removeFolder } from '../../../remove-folder.ts';

/** The metadata folders of three FEs, in a temporary folder. Commands for their machines run here, in a real shell. */
export class FeDisks {
  readonly #root = mkdtempSync(join(tmpdir(), 'starrocks-ha-disks-'));
  readonly #hosts: World['hosts'];
  #number = 100;
  /** What the next image holds. */
  content: string | Buffer = 'the key of a catalog';
  /** StarRocks says OK, and writes no image. */
  isStuck = false;
  readonly down = new Set<string>();

  constructor(hosts: World['hosts']) {
    this.#hosts = hosts;
  }

  meta = (address: string): string => join(this.#root, address, 'starrocks-ha/data/fe/meta');

  checkpoint(): void {
    if (this.isStuck) return;
    this.#number++;
    for (const address of Object.keys(this.#hosts)) {
      const image = join(this.meta(address), 'image');
      mkdirSync(join(image, 'v2'), { recursive: true });
      const files = {
        ROLE: address,
        VERSION: 'clusterId=7',
        [`v2/image.${this.#number}`]: this.content,
      };
      for (const [name, content] of Object.entries(files))
        writeFileSync(join(image, name), content);
    }
  }

  seen(address: string): World['hosts'][string] {
    const machine = this.#hosts[address];
    if (machine?.known !== true || this.down.has(address)) return unknownWithReason('it is down');
    return knownValue({
      ...machine.value,
      fe: { ...machine.value.fe, image_journal_id: this.#number },
    });
  }

  hosts = (): World['hosts'] =>
    Object.fromEntries(Object.keys(this.#hosts).map(one => [one, this.seen(one)]));

  connection(address: string): StreamingConnection {
    const attach: StreamingConnection['attach'] = async (command, to) => {
      const here = command.replaceAll('/opt/', `${this.#root}/${address}/`);
      const child = spawn('sh', ['-c', `echo 'Welcome!'; ${here}`]);
      child.stdin.on('error', () => undefined);
      child.stdout.pipe(to.stdout, { end: false });
      child.stderr.pipe(to.stderr, { end: false });
      return { input: child.stdin, exitCode: new Promise(done => child.once('close', done)) };
    };
    return { attach } as StreamingConnection;
  }

  remove(): void {
    removeFolder(this.#root);
  }
}
