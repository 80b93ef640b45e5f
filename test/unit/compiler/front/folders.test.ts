import { describe, expect, it } from 'vitest';
import { diagnose, saidOf, withHost, withLine } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { compiled } from './reading.ts';

const folders =
  'folders: { fe_meta: /data/fe/meta, fe_log: /var/log/starrocks/fe, be_log: /log/be, be_spill: /nvme/spill }';

/** What a service mounts: the source by the target. */
const mounts = ({ volumes }: { volumes: readonly string[] }) =>
  new Map(
    volumes.map(volume => {
      const [source, target] = volume.split(':');
      return [target, source];
    }),
  );

describe('custom folders under `folders`', () => {
  it('are mounted at the paths that StarRocks uses, with separate folders for each BE instance', () => {
    const { fileOf, servicesOf, clusterJson } = compiled(
      `${withHost('be: { count: 2 }')}defaults: { ${folders} }\n`,
    );
    const fe = mounts(servicesOf('192.168.1.10')['starrocks-fe']);
    expect(fe.get('/opt/starrocks/fe/meta')).toBe('/data/fe/meta');
    expect(fe.get('/opt/starrocks/fe/log')).toBe('/var/log/starrocks/fe');
    expect(fe.get('/opt/starrocks/run/state-copy')).toBe('/data/fe/meta.state');
    const second = mounts(servicesOf('192.168.1.13')['starrocks-be-1']);
    expect(second.get('/opt/starrocks/be/log')).toBe('/log/be-1');
    expect(second.get('/opt/starrocks/be/spill')).toBe('/nvme/spill-1');
    // A BE deletes everything in this folder when it starts, so it must not be the one that a person has named.
    expect(fileOf('192.168.1.13', 'conf/be/be.conf')).toContain(
      '\nspill_local_storage_dir = ${STARROCKS_HOME}/spill/data\n',
    );
    const uses = clusterJson.hosts[0]?.fe?.folders.map(({ use, host }) => [use, host]);
    expect(uses).toContainEqual(['meta', '/data/fe/meta']);
    expect(uses).toContainEqual(['state-copy', '/data/fe/meta.state']);
  });

  it('list fe_meta in cluster.json even for a host without an FE, so that a deploy finds old metadata there', () => {
    const metaOf = (text: string) => compiled(text).clusterJson.hosts.map(host => host.fe_meta);
    expect(metaOf(`${withHost('')}defaults: { ${folders} }\n`)).toEqual([
      undefined,
      undefined,
      undefined,
      '/data/fe/meta',
    ]);
    expect(metaOf(withHost(''))).toEqual([undefined, undefined, undefined, undefined]);
  });

  it.each([
    ['fe_meta: data/fe', '8:33 E_STORAGE_FOLDER'],
    ['fe_meta: /var/log/fe', '8:33 E_STORAGE_FOLDER'],
    ['fe_log: /var/log', '8:32 E_STORAGE_FOLDER'],
    ['be_spill: /tmp/spill', '8:34 E_STORAGE_FOLDER'],
    ['be_log: /opt/starrocks-ha/log', '8:32 E_STORAGE_SHARED @ 5:5'],
    ['fe_log: /data/a, be_log: /data/a', '8:49 E_STORAGE_SHARED @ 8:32'],
    ['fe_meta: /data/a, fe_log: /data/a.state', '8:50 E_STORAGE_SHARED @ 8:33'],
  ])(
    'are refused if they are relative, temporary, system folders or overlap another folder: %s',
    (written, expected) => {
      expectDiagnostics(saidOf(`folders: { ${written} }`), [expected]);
    },
  );

  it('may not use a storage folder as be_spill, because a BE empties its spill folder', () => {
    const line =
      'defaults: { be: { storage: [{ path: /data/be }] }, folders: { be_spill: /data/be } }';
    expect(diagnose(withLine(line))).toEqual([
      expect.stringContaining('`/data/be` of BE 0 is also a folder of BE 0.'),
    ]);
  });

  it('may not put be_spill inside a storage folder, where a BE spills by default', () => {
    const line =
      'defaults: { be: { storage: [{ path: /data/be }] }, folders: { be_spill: /data/be/spill } }';
    expect(diagnose(withLine(line))).toEqual([
      expect.stringContaining('or leave `be_spill` out: a BE then spills'),
    ]);
  });

  it('may be below /root, but not /root itself', () => {
    expect(saidOf('folders: { fe_meta: /root/nas/fe }')).toEqual([]);
    expect(saidOf('folders: { fe_meta: /root }')).toEqual([
      expect.stringContaining('`/root` is shared with other programs.'),
    ]);
  });

  it.each([
    ['fe_conf: { meta_dir: /data/fe }', 'folders.fe_meta'],
    ['fe_conf: { audit_log_dir: /data/log }', 'folders.fe_log'],
    ['be_conf: { spill_local_storage_dir: /nvme }', 'folders.be_spill'],
  ])('are suggested by the error message for %s', (conf, key) => {
    expect(saidOf(`${conf}`)).toEqual([expect.stringContaining(`as \`${key}\``)]);
  });
});
