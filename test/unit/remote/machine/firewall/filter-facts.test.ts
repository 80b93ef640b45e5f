import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { NO_CLUSTER } from '#deploy/planner/world/firewall/packet-filter.ts';
import { filterFiles } from '#deploy/remote/machine/firewall/filter-files.ts';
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

  const writeList = (name: string, caller: string): void =>
    write(
      join(machine.root, 'proc/net/xt_recent', name),
      `src=${caller} ttl: 64 last_seen: 4300 oldest_pkt: 1 4300\n`,
    );

  it.each(['starrocks-refused-9020', 'starrocks-seen-8040'])(
    "show a chain of ours by the list %s, and not by the owner's lists",
    async name => {
      writeList('starrocks-sql', '10.6.0.1');
      writeList('starrocks-refused-2x', '10.6.0.1');
      expect((await look()).packet_filter).toBeUndefined();

      writeList(name, '10.6.0.2');
      expect((await look()).packet_filter?.filter.cluster).toBe(NO_CLUSTER);
    },
  );

  it("take neither a second filter nor callers from the owner's lists", async () => {
    const folder = join(machine.root, 'firewall');
    write(join(folder, 'filter.sh'), filterFiles(null).script);
    write(join(folder, 'rules.nft'), '');
    const run = async (verb: string): Promise<string> =>
      (await machine.exec(`sh '${folder}/filter.sh' ${verb}`)).stdout;
    machine.fakeCommand('nft', 'case $1 in -f) cat >/dev/null ;; esac');
    for (const program of ['iptables', 'ip6tables', 'iptables-restore', 'ip6tables-restore'])
      machine.fakeCommand(program, 'exit 1');

    await run('load');
    writeList('starrocks-sql', '10.6.0.1');
    expect(await run('list')).toBe('intact\n');

    writeList('starrocks-refused-9020', '10.6.0.2');
    expect(await run('list')).toBe('');

    write(join(folder, 'iptables'), '');
    expect(await run('list')).toBe('refused 10.6.0.2 9020\n');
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
