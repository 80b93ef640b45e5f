import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { NO_CLUSTER } from '#deploy/planner/world/firewall/packet-filter.ts';
import {
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import { cluster, describeOnMachines, Machine, shells } from '../machine.ts';

describeOnMachines(shells, 'the facts for a packet filter with', shell => {
  let machine: Machine;
  beforeEach(() => {
    machine = new Machine(shell);
    machine.variables['MACHINE_ROOT'] = machine.root;
  });
  afterEach(() => machine.remove());

  async function look() {
    const answer = await machine.exec(readMachineStateCommand(machine.host));
    const filtered = { ...cluster, firewall: { allow: [] } };
    return parseObservedMachine(machine.host, filtered, answer, Date.now());
  }

  function write(path: string, text: string): void {
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, text);
  }

  it('show a table of ours that has no record', async () => {
    expect((await look()).packet_filter).toBeUndefined();

    machine.fakeCommand('nft', '[ "$*" = "list table inet starrocks_ha" ]');
    expect((await look()).packet_filter?.filter.cluster).toBe(NO_CLUSTER);
  });

  it('show the connected callers behind a closed filter, but not its members', async () => {
    write(
      join(machine.root, 'etc/starrocks-ha/firewall/record.json'),
      '{"format":1,"cluster":"a","closed":[9020],"watched":[],"machines":{"db-2":["10.0.0.2","fd00::2"]},"allow":["10.5.0.9"]}\n',
    );
    const lines = [
      '10.0.0.2',
      '[::ffff:10.0.0.2]',
      '[fd00::2]',
      '[::ffff:10.5.0.9]',
      '10.0.0.22',
    ].map(caller => `0 0 10.0.0.1:9020 ${caller}:40000`);
    machine.fakeCommand(
      'ss',
      `case $* in *established) printf '%s\\n' '${lines.join("' '")}' ;; esac`,
    );

    expect((await look()).network?.connected).toEqual(
      ['10.5.0.9', '10.0.0.22'].map(address => ({ address, port: 9020 })),
    );
  });

  it('tell the data of our nodes from imported data', async () => {
    const meta = join(machine.deploy, 'data/fe/meta');
    for (const file of ['image/ROLE', 'image/VERSION', 'bdb/00000000.jdb'])
      write(join(meta, file), 'x');
    const imported = await look();
    expect([imported.fe.metadata, imported.network?.has_stamped_data]).toEqual([
      'whole',
      undefined,
    ]);

    write(join(meta, 'image/starrocks-ha.stamp'), '1800000000\n');
    expect((await look()).network?.has_stamped_data).toBe(true);
  });
});
