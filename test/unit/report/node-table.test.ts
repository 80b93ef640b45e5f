import { expect, it } from 'vitest';
import { nodeTable } from '#deploy/report/node-table.ts';

const frontend = (at: number, more = {}) => ({
  Name: `192.168.1.${at}_9010_1797541860091`,
  IP: `192.168.1.${at}`,
  EditLogPort: '9010',
  QueryPort: '9030',
  Role: at === 10 ? 'LEADER' : 'FOLLOWER',
  ClusterId: '429413794',
  Join: 'true',
  Alive: 'true',
  ErrMsg: '',
  ReplayedJournalId: '129',
  LastHeartbeat: '2026-12-17 21:13:29',
  Version: '4.1.8-0fee310',
  ...more,
});

const backend = (at: number, more = {}) => ({
  BackendId: `${10_000 + at}`,
  IP: `192.168.1.${at}`,
  HeartbeatPort: '9050',
  Alive: 'true',
  SystemDecommissioned: 'false',
  ClusterDecommissioned: 'false',
  TabletNum: '30',
  ErrMsg: '',
  LastHeartbeat: '2026-12-17 21:13:29',
  Version: '4.1.8-0fee310',
  Status: `{"last":"${'x'.repeat(200)}"}`,
  ...more,
});

const head = (table: string): string[] =>
  (table.split('\n')[1] ?? '').split('|').map(name => name.trim());
const widest = (table: string): number => Math.max(...table.split('\n').map(line => line.length));

it('the node table shows whether each node is healthy within 80 columns, with three nodes and with thirty', () => {
  for (const count of [3, 30]) {
    const hosts = Array.from({ length: count }, (_, at) => at + 10);
    const room = { terminalWidth: 80, showsAllColumns: false };
    const frontends = nodeTable(
      'frontends',
      hosts.map(at => frontend(at)),
      room,
    );
    const backends = nodeTable(
      'backends',
      hosts.map(at => backend(at)),
      room,
    );
    expect(head(frontends)).toEqual([
      '',
      'IP',
      'Role',
      'Join',
      'Alive',
      'LastHeartbeat',
      'Version',
      '',
    ]);
    expect(head(backends)).toEqual([
      '',
      'IP',
      'Alive',
      'TabletNum',
      'LastHeartbeat',
      'Version',
      '',
    ]);
    for (const table of [frontends, backends]) {
      expect(widest(table)).toBeLessThanOrEqual(80);
      expect(table.split('\n').length).toBe(count + 4);
    }
  }
});

it('the node table truncates a long ErrMsg and keeps the columns that identify the node', () => {
  const sick = [
    frontend(10),
    frontend(11, { Alive: 'false', ErrMsg: 'connection refused '.repeat(20) }),
  ];
  for (const columns of [80, 100, 140]) {
    const table = nodeTable('frontends', sick, { terminalWidth: columns, showsAllColumns: false });
    expect(head(table)).toEqual(expect.arrayContaining(['IP', 'Role', 'Alive', 'ErrMsg']));
    expect(table).toMatch(/192\.168\.1\.11 .+connection refused .*…/);
    expect(widest(table)).toBeLessThanOrEqual(columns);
  }
});

it('the node table adds columns to distinguish BEs on one machine and to show unusual values', () => {
  const rows = [backend(10), backend(10, { HeartbeatPort: '9051', SystemDecommissioned: 'true' })];
  const columns = head(nodeTable('backends', rows, { terminalWidth: 80, showsAllColumns: false }));
  expect(columns).toEqual(
    expect.arrayContaining(['HeartbeatPort', 'Alive', 'SystemDecommissioned']),
  );
});

it('the node table shows every column in wide mode, and also when it recognizes none of the columns', () => {
  expect(
    head(nodeTable('backends', [backend(10)], { terminalWidth: 80, showsAllColumns: true })).length,
  ).toBe(13);
  expect(
    head(
      nodeTable('backends', [{ Host: 'a', Up: 'yes' }], {
        terminalWidth: 80,
        showsAllColumns: false,
      }),
    ),
  ).toEqual(['', 'Host', 'Up', '']);
  expect(nodeTable('backends', [], { terminalWidth: 80, showsAllColumns: false })).toBe('');
});
