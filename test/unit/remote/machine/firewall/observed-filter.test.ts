import { createHash } from 'node:crypto';
import { describe, expect, it } from 'vitest';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { NO_CLUSTER, rulesOfFilter } from '#deploy/planner/world/firewall/packet-filter.ts';
import { filterFiles } from '#deploy/remote/machine/firewall/filter-files.ts';
import { parseFilterFacts } from '#deploy/remote/machine/firewall/observed-filter.ts';
import { cluster } from '../../../planner/plan/worlds.ts';

const desired = cluster([{}], { firewall: { allow: [] } });

const parse = (facts: object, address = '10.0.0.1') =>
  parseFilterFacts({ ...desired.hosts[0], address } as CompiledHost, desired, {
    filter: null,
    addresses: '',
    connected: '',
    obstacle: null,
    stamped: null,
    ...facts,
  });

describe('the addresses of a machine', () => {
  const addresses = [
    '2: eth0    inet 10.0.0.1/24 brd 10.0.0.255 scope global eth0\\       valid_lft forever',
    '3: bond0.7    inet 10.1.0.1/16 scope global secondary bond0.7\\       valid_lft forever',
    '4: docker0    inet 172.17.0.1/16 scope global docker0\\       valid_lft forever',
    '5: br-0123456789ab    inet 172.18.0.1/16 scope global br-0123456789ab\\       valid_lft forever',
    '6: tun0    inet 10.8.0.6 peer 10.8.0.5/32 scope global tun0\\       valid_lft forever',
    '7: kube-ipvs0    inet 10.96.0.10/32 scope global kube-ipvs0\\       valid_lft forever',
    '2: eth0    inet6 fd00::1/64 scope global \\       valid_lft forever',
    '2: eth0    inet6 fd00::a:b/64 scope global temporary dynamic \\       valid_lft 86000sec',
  ].join('\n');

  it('are those of the family that its nodes use, without the bridges of containers', () => {
    expect(parse({ addresses }).network).toEqual({
      addresses: ['10.0.0.1', '10.1.0.1', '10.8.0.6'],
      connected: [],
      bridges: ['172.17.0.0/16', '172.18.0.0/16'],
    });
    expect(parse({ addresses }, 'db-1').network?.addresses).toEqual([
      '10.0.0.1',
      '10.1.0.1',
      '10.8.0.6',
      'fd00::1',
    ]);
  });

  it('are an obstacle if its nodes may connect from a temporary one', () => {
    expect(parse({ addresses }, 'fd00::1').network?.obstacle).toBe('temporary-address');
  });
});

it('reads callers as old and new versions of ss print them, without loopback', () => {
  const connected =
    '9020 [::ffff:10.5.0.7]\n9020 ::ffff:10.5.0.8\n8040 [fd00::7]\n8040 127.0.0.1\n8040 [::1]\n';
  expect(parse({ connected }).network?.connected).toEqual([
    { address: '10.5.0.7', port: 9020 },
    { address: '10.5.0.8', port: 9020 },
    { address: 'fd00::7', port: 8040 },
  ]);
});

describe('the record of a filter', () => {
  /** As machines have them. */
  const RECORD =
    '{"format":1,"cluster":"analytics","closed":[9020],"watched":[8040],"machines":{"db-1":["10.0.0.1"]},"loaders":["10.4.0.1"],"allow":["10.5.0.0/24"],"trusted":[],"loader_ports":[8040],"reader_ports":[],"is_undecided":true,"kept":[{"address":"10.5.0.7","port":9020}]}';
  const RECORD_OF_0_12 =
    '{"format":1,"cluster":"analytics","closed":[9020],"watched":[8040],"machines":{"db-1":["10.0.0.1"]},"allow":["10.5.0.0/24"],"is_undecided":true}';
  const { format: _, ...filter } = JSON.parse(RECORD);
  const { script, iptables_six, iptables, nftables } = filterFiles(filter);
  const checksum = createHash('sha256')
    .update([script, iptables_six, iptables, nftables, ''].join('\n'))
    .digest('hex');
  const read = (...lines: string[]) => parse({ filter: lines.join('\n') }).packet_filter;

  it('is intact only with its own files and the same rules in the kernel', () => {
    expect(
      read(
        RECORD,
        `${checksum}  -`,
        'intact',
        'refused fd00:0000:0000:0000:0000:0000:0000:0007 9020',
      ),
    ).toEqual({
      filter,
      is_intact: true,
      refused: [{ address: 'fd00::7', port: 9020 }],
      seen: [],
    });
    expect(read(RECORD, `${checksum}  -`)?.is_intact).toBe(false);
    expect(read(RECORD.replace('9020', '9021'), `${checksum}  -`, 'intact')?.is_intact).toBe(false);
  });

  it('is written with the number and the fields that 0.12.0 needs to keep the ports closed', () => {
    expect(JSON.parse(filterFiles(filter).record)).toMatchObject(JSON.parse(RECORD_OF_0_12));
  });

  it('stays with the cluster that it names, also if the rest cannot be read', () => {
    expect(read('{"format":2,"cluster":"other"}')?.filter.cluster).toBe('other');
    expect(read('{"format":2,"cluster":7}')?.filter.cluster).toBe(desired.cluster);
  });

  it('of 0.12.0 keeps its meaning, also when a repair writes it again', () => {
    const first = read(RECORD_OF_0_12, 'checksum of other files', 'intact');
    expect(first?.is_intact).toBe(true);
    expect(read(RECORD_OF_0_12, 'checksum of other files')?.is_intact).toBe(false);

    const again = read(filterFiles(first?.filter ?? null).record)?.filter;
    expect(again).toEqual(first?.filter);
    expect(again && rulesOfFilter(again)).toMatchObject({
      closed: [9020],
      watched: [8040],
      members: ['10.0.0.1'],
      trusted: ['10.5.0.0/24'],
      is_undecided: true,
    });
  });

  it('has each caller once, also one that only the list of the latest has', () => {
    const lines = ['latest 10.6.0.2 9020', 'latest 10.6.0.3 8040', 'latest 10.6.0.1 9020'];
    expect(read(RECORD, checksum, 'bypassed', ...lines, 'refused 10.6.0.1 9020', 'full')).toEqual({
      filter,
      is_intact: false,
      is_bypassed: true,
      is_full: true,
      refused: ['10.6.0.2', '10.6.0.1'].map(address => ({ address, port: 9020 })),
      seen: [{ address: '10.6.0.3', port: 8040 }],
    });
  });

  it('belongs to no cluster if only the kernel has the rules', () => {
    expect(read('no-record')?.filter.cluster).toBe(NO_CLUSTER);
  });

  it.each([
    '',
    '7',
    RECORD.slice(0, 40),
    RECORD.replace('10.0.0.1', '0.0.0.0/0 accept'),
    RECORD.replace('[9020]', '"x"'),
    RECORD.replace('10.4.0.1', '10.4.0.1 accept'),
    RECORD.replace('10.5.0.7', '10.5.0.7 accept'),
    RECORD.replace('"loader_ports":[8040]', '"loader_ports":["1-65535"]'),
    RECORD.replace('"format":1', '"format":2'),
  ])('gives no rule if it is damaged: %s', record =>
    expect(read(record, `${checksum}  -`, 'intact')).toMatchObject({
      is_intact: false,
      filter: { closed: [] },
    }),
  );
});
