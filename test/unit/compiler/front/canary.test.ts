import { describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import { side } from '../../planner/review/sides.ts';
import { diagnose, three } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

const THIRD = '192.168.1.12';
const file = (starrocks: string, more = ''): string =>
  `${three.replace('version: 3.3.18', starrocks)}${more}\n`;
const canary = (version: string, release: string, hosts = THIRD, more = ''): string =>
  file(`version: ${version}, canary: { version: ${release}, hosts: [${hosts}] }`, more);

const backendsOf = (text: string) => side(text).json.hosts.flatMap(({ be }) => be);

describe('a canary', () => {
  it('gives its image to the BEs and the compute node of its machines, and to no other node', () => {
    const { json } = side(
      canary('4.1.7', '4.1.8', THIRD, 'defaults: { be: { count: 2 }, cn: true }'),
    );
    const tags = json.hosts.map(({ fe, be }) => [fe, ...be].map(node => node?.image.slice(-5)));

    expect(json.canary).toEqual({ version: '4.1.8', hosts: [THIRD] });
    expect(tags).toEqual([
      ['4.1.7', '4.1.7', '4.1.7', '4.1.7'],
      ['4.1.7', '4.1.7', '4.1.7', '4.1.7'],
      ['4.1.7', '4.1.8', '4.1.8', '4.1.8'],
    ]);
  });

  it('has the definition of its promotion, also where the two releases have different conf files', () => {
    const [first, , third] = backendsOf(canary('3.4.10', '3.5.21'));
    expect(third).toEqual(backendsOf(file('version: 3.5.21'))[2]);
    expect(first).toEqual(backendsOf(file('version: 3.4.10'))[0]);
  });

  it('restarts no other node if it comes with an update of this program', () => {
    const { files } = side(file('version: 4.1.7'));
    const OLD_DIGEST = 'a'.repeat(64);
    const digestsFileText = (files.get('digests.txt') ?? '').replaceAll(
      / [0-9a-f]{64} [0-9a-f]{16} /g,
      ` ${OLD_DIGEST} ${'b'.repeat(16)} `,
    );
    const text = canary('4.1.7', '4.1.8');
    const { clusterJson } = compile({
      file: 'cluster.yaml',
      text,
      previous: null,
      digestsFileText,
    });

    const nodes = clusterJson?.hosts.flatMap(({ fe, be }) => [fe, ...be]) ?? [];
    const restarting = nodes.filter(node => node?.digest !== OLD_DIGEST);
    expect(restarting.map(node => node?.image)).toEqual(['starrocks/be-ubuntu:4.1.8']);
  });

  it('compiles as no canary once `version` has its release', () => {
    const promoted = canary('4.1.8', '4.1.8');
    expect(side(promoted).files).toEqual(side(file('version: 4.1.8')).files);
    expectDiagnostics(diagnose(promoted), ['2:49 N_CANARY_PROMOTED']);
  });

  it.each([
    ['images: { registry: mirror.internal }', 'mirror.internal/starrocks/be-ubuntu:4.1.8'],
    ['images: { be: "reg:5000/be:4.1.7-jdbc" }', 'reg:5000/be:4.1.8-jdbc'],
  ])('follows %s', (images, image) => {
    expect(backendsOf(canary('4.1.7', '4.1.8', THIRD, images))[2]?.image).toBe(image);
  });

  it('takes the image that it names', () => {
    const text = canary('4.1.7', '4.1.8', THIRD, 'images: { be: "reg:5000/be:build-7" }');
    const named = text.replace('] }', '], image: "reg:5000/be:build-8" }');
    expect(backendsOf(named).map(({ image }) => image.slice(-7))).toEqual([
      'build-7',
      'build-7',
      'build-8',
    ]);
  });

  it.each([
    ['a patch', canary('4.1.7', '4.1.8')],
    ['a patch to whose predecessor no FE could go back', canary('4.0.1', '4.0.2')],
    ['the next series, with a way back', canary('4.0.6', '4.1.8')],
  ])('may be %s', (_, text) => {
    expect(diagnose(text)).toEqual([]);
  });

  const DIGEST = `sha256:${'0'.repeat(64)}`;
  it.each([
    ['is older than the FEs', canary('4.1.8', '4.1.7'), '2:49 E_CANARY'],
    ['skips a series', canary('3.5.21', '4.1.8'), '2:50 E_CANARY'],
    ['needs a later patch of the others', canary('3.4.9', '3.5.21'), '2:49 E_CANARY'],
    ['could not go back to this patch', canary('4.0.5', '4.1.8'), '2:49 E_CANARY'],
    ['could go back only to a patch that is not out', canary('4.1.8', '4.2.0'), '2:49 E_CANARY'],
    ['was withdrawn', canary('4.0.18', '4.1.0'), '2:50 E_VERSION_WITHDRAWN'],
    ['is on no host', canary('4.1.7', '4.1.8', '192.168.1.99'), '2:64 E_CANARY'],
    [
      'is on a host without a BE',
      canary(
        '4.1.7',
        '4.1.8',
        '192.168.1.13',
        '  - { address: 192.168.1.13, fe: observer, be: none }',
      ),
      '2:64 E_CANARY',
    ],
    [
      'would write data that the others cannot read',
      canary(
        '4.1.9',
        '4.2.0',
        THIRD,
        'defaults: { be_conf: { enable_binary_plain_delta_offset: true } }',
      ),
      '8:24 E_CANARY',
    ],
    [
      'has no image, because a digest pins that of the others',
      canary('4.1.7', '4.1.8', THIRD, `images: { be: "reg:5000/be:4.1.7@${DIGEST}" }`),
      '8:15 E_CANARY',
    ],
  ])('is refused if it %s', (_, text, expected) => {
    expectDiagnostics(diagnose(text), [expected]);
  });

  it('of a series that this program does not know needs the consent to roll back', () => {
    const codesWith = (more: string) =>
      diagnose(canary('4.2.0', '4.3.1', THIRD, more)).map(line => line.split(' ')[1]);

    expect(codesWith('')).toContain('E_CANARY');
    expect(codesWith('accept_warnings: [rollback-from/4.3]')).toEqual(['W_VERSION_UNKNOWN']);
  });

  const TWO = `192.168.1.11, ${THIRD}`;
  it.each([
    ['holds the majority of the replicas', canary('4.1.7', '4.1.8', TWO)],
    [
      'may hold the majority of the replicas',
      canary('4.1.7', '4.1.8', TWO, '  - { address: 192.168.1.13, fe: none }'),
    ],
    ['may hold the only replica', canary('4.1.7', '4.1.8', THIRD, 'default_replication_num: 1')],
    [
      'has every compute node',
      canary(
        '4.1.7',
        '4.1.8',
        `192.168.1.10, ${TWO}`,
        'shared_data: { location: "hdfs://10.0.0.9:8020/a" }',
      ),
    ],
  ])('gets a warning if it %s', (_, text) => {
    expectDiagnostics(diagnose(text), ['2:64 W_CANARY']);
  });
});
