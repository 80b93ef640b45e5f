import { describe, expect, it } from 'vitest';
import { diagnose, withHosts } from './diagnose.ts';
import { compiled, read } from './reading.ts';

const gib = 2 ** 30;

/** What a host with these keys, besides three plain ones, gives FE and BEs. */
function memoryOf(keys: string) {
  const text = withHosts(
    '192.168.1.10',
    '192.168.1.11',
    `{ address: 192.168.1.12, ${keys} }`,
    '192.168.1.13',
  );
  const host = read(text).cluster?.hosts[2];
  return {
    heap_mib: host?.fe?.heap_mib,
    fe: host?.fe?.container_memory,
    be: host?.be.map(({ mem_limit, container_memory }) => [mem_limit, container_memory]),
  };
}

describe('a machine without resources.memory', () => {
  it.each([
    ['FE and BE', 'fe: follower', 4096, [['70%', 0]]],
    [
      'FE and two BEs',
      'be: { count: 2 }',
      4096,
      [
        ['35%', 0],
        ['35%', 0],
      ],
    ],
    ['FE alone', 'be: none', 8192, []],
    ['BE alone', 'fe: none', undefined, [['90%', 0]]],
    [
      'three BEs alone',
      'fe: none, be: { count: 3 }',
      undefined,
      [
        ['30%', 0],
        ['30%', 0],
        ['30%', 0],
      ],
    ],
    ['a heap of its own', 'resources: { fe_heap: 12G }', 12288, [['70%', 0]]],
    ['a limit of its own', 'be: { mem_limit: 50G }', 4096, [['50G', 0]]],
    [
      'amounts as the JVM writes them',
      'resources: { fe_heap: 1536m }, be: { mem_limit: 50g }',
      1536,
      [['50G', 0]],
    ],
  ])('gets the expected FE heap and BE mem_limit with %s', (_name, keys, heap_mib, be) => {
    expect(memoryOf(keys)).toMatchObject({ heap_mib, be });
  });
});

describe('BEs with a cpuset', () => {
  it('use the cpuset of their instance, or else that of the machine', () => {
    const be = 'be: { count: 3, cpuset: 0-7, instances: [{}, { cpuset: "8-15,24-31" }] }';
    const text = withHosts('192.168.1.10', '192.168.1.11', `{ address: 192.168.1.12, ${be} }`);
    const { cluster } = read(text);
    expect(cluster?.hosts[2]?.be.map(({ cpuset }) => cpuset)).toEqual(['0-7', '8-15,24-31', '0-7']);
  });
});

describe('BEs on the memory of a NUMA node', () => {
  const machine = (keys: string) =>
    withHosts('192.168.1.10', '192.168.1.11', `{ address: 192.168.1.12, ${keys} }`);

  it('use the memory_nodes of their instance, or else those of the machine, as the FE does', () => {
    const be =
      'be: { count: 3, mem_limit: 40G, instances: [{ memory_nodes: 0 }, { memory_nodes: "1" }] }';
    const text = machine(`${be}, resources: { memory_nodes: "0, 1" }`);
    const { servicesOf, clusterJson } = compiled(text);
    const nodes = Object.entries<{ 'x-memory-nodes': string }>(servicesOf('192.168.1.12')).map(
      ([name, one]) => [name, one['x-memory-nodes']],
    );
    expect(nodes).toEqual([
      ['starrocks-fe', '0,1'],
      ['starrocks-be', '0'],
      ['starrocks-be-1', '1'],
      ['starrocks-be-2', '0,1'],
    ]);
    expect(clusterJson.hosts[2]?.be.map(({ memory_nodes }) => memory_nodes)).toEqual([
      '0',
      '1',
      '0,1',
    ]);
    expect(clusterJson.hosts[1]?.be[0]).not.toHaveProperty('memory_nodes');
  });

  it('need an absolute mem_limit or resources.memory, because a percentage would refer to all memory', () => {
    const said = (keys: string) => diagnose(machine(keys));
    const share =
      /E_MEMORY On 192\.168\.1\.12, `mem_limit` is a share of all memory, .* NUMA node 1\./;
    expect(said('be: { memory_nodes: 1 }')).toEqual([expect.stringMatching(share)]);
    expect(said('be: { memory_nodes: 1, mem_limit: 60% }')).toEqual([expect.stringMatching(share)]);
    expect(said('be: { memory_nodes: 1, mem_limit: 60G }')).toEqual([]);
    expect(said('be: { memory_nodes: 1 }, resources: { memory: 64G }')).toEqual([]);
  });
});

describe('resources.memory of a machine', () => {
  it('gives a quarter, at most 8 GiB, to the FE heap, and the rest up to nine tenths to the BE in whole GiB', () => {
    expect(memoryOf('resources: { memory: 64G }')).toEqual({
      heap_mib: 8192,
      fe: 15 * gib,
      be: [['49G', 56 * gib]],
    });
    expect(memoryOf('resources: { memory: 16G }')).toEqual({
      heap_mib: 4096,
      fe: 6 * gib,
      be: [['10G', 12 * gib]],
    });
  });

  it('is shared by the BEs of the machine', () => {
    expect(memoryOf('resources: { memory: 64G }, be: { count: 2 }').be).toEqual([
      ['24G', 32 * gib],
      ['24G', 32 * gib],
    ]);
  });

  it('gives a BE mem_limit in M if that is below 1G', () => {
    expect(memoryOf('resources: { memory: 1G }').be).toEqual([['665M', 768 * 2 ** 20]]);
  });

  it('gives a lone BE nine tenths as mem_limit, and the container of a lone FE or BE everything', () => {
    expect(memoryOf('fe: none, resources: { memory: 64G }').be).toEqual([['57G', 64 * gib]]);
    expect(memoryOf('be: none, resources: { memory: 64G }')).toEqual({
      heap_mib: 8192,
      fe: 64 * gib,
      be: [],
    });
  });

  it('is the base for a mem_limit that is given as a percentage', () => {
    expect(memoryOf('resources: { memory: 64G }, be: { mem_limit: 80% }').be).toEqual([
      ['51G', 56 * gib],
    ]);
  });
});

it('E_MEMORY counts no node that gets nothing', () => {
  expect(
    diagnose(
      withHosts(
        '192.168.1.10',
        '192.168.1.11',
        '{ address: 192.168.1.12, resources: { memory: 8G, fe_heap: 12G }, cn: true }',
      ),
    ),
  ).toContainEqual(
    expect.stringContaining(
      'E_MEMORY On 192.168.1.12, `resources.memory` (8 GiB) is too small for 12 GiB of FE heap.',
    ),
  );
});
