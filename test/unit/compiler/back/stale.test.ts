import { describe, expect, it } from 'vitest';
import { emitCluster } from '#compiler/emit/emit.ts';
import {
  compareWithCompiled,
  type FileDifference,
  filesOfLastCompile,
  type GeneratedFileOnDisk,
  renderStaleFiles,
  renderWrittenFiles,
} from '#compiler/stale/difference.ts';
import { be, cluster, withHost } from './sample.ts';

const before = emitCluster(cluster()).files;
const previous = before.get('cluster.json')?.text ?? '';
const appEnv = 'hosts/192.168.1.10/app.env';

/** Differences after a hand has changed the folder that `before` was written to. */
function touched(
  change: (found: Map<string, GeneratedFileOnDisk>) => void,
  compiled = before,
  json: string | null = previous,
): FileDifference[] {
  const found = new Map<string, GeneratedFileOnDisk>(before);
  change(found);
  return compareWithCompiled(compiled, found, filesOfLastCompile(json));
}

const file = (text: string | null): GeneratedFileOnDisk => ({ text, mode: '0644' });

describe('comparing generated/ with a fresh compile', () => {
  it('finds no difference when nobody has touched the folder', () => {
    expect(touched(() => {})).toEqual([]);
  });

  it('distinguishes a manual edit from a change of cluster.yaml', () => {
    expect(touched(found => found.set(appEnv, file('KAFKA_HOST=evil\n')))).toEqual([
      { path: appEnv, kind: 'edited' },
    ]);
    const slower = emitCluster(
      withHost(cluster(), '192.168.1.10', () => ({ be: [be(0, { mem_limit: '50G' })] })),
    ).files;
    expect(touched(() => {}, slower)).toEqual([
      { path: 'cluster.json', kind: 'outdated' },
      { path: 'digests.txt', kind: 'outdated' },
      { path: 'hosts/192.168.1.10/.env', kind: 'outdated' },
      { path: 'hosts/192.168.1.10/starrocks-be.env', kind: 'outdated' },
    ]);
  });

  it('finds a missing file and a symlink in place of a file, and ignores a lost executable bit', () => {
    const script = 'hosts/192.168.1.10/run/bin/fe-entrypoint.sh';
    expect(touched(found => found.delete(appEnv))).toEqual([{ path: appEnv, kind: 'missing' }]);
    expect(touched(found => found.set(script, file(before.get(script)?.text ?? '')))).toEqual([]);
    expect(touched(found => found.set(appEnv, file(null)))).toEqual([
      { path: appEnv, kind: 'edited' },
    ]);
  });

  it('distinguishes leftovers of an earlier compile from files that a user added', () => {
    const fewer = emitCluster(cluster({ hosts: cluster().hosts.slice(0, 2) })).files;
    const found = touched(found => found.set('hosts/192.168.1.12/notes.txt', file(null)), fewer);
    expect(found.filter(({ kind }) => kind === 'dropped')).toHaveLength(10);
    expect(found.filter(({ kind }) => kind === 'foreign')).toEqual([
      { path: 'hosts/192.168.1.12/notes.txt', kind: 'foreign' },
    ]);
  });

  it("reports a user's file at a path that the compiler would write", () => {
    expect(touched(found => found.set('README.md', file('My own\n')), before, null)).toEqual([
      { path: 'README.md', kind: 'in the way' },
    ]);
    expect(
      touched(found => {
        found.delete(appEnv);
        found.set(`${appEnv}/notes`, file(null)).set('hosts/192.168.1.11', file(null));
      }),
    ).toEqual([
      { path: appEnv, kind: 'missing' },
      { path: `${appEnv}/notes`, kind: 'in the way' },
      { path: 'hosts/192.168.1.11', kind: 'in the way' },
    ]);
  });

  it('treats no host file as compiler output if the previous cluster.json is missing or malformed', () => {
    const always = [...before.keys()].filter(path => !path.startsWith('hosts/'));
    expect(always).toHaveLength(11);
    expect([...filesOfLastCompile('{"hosts":[{"address":1,"files":"all"},null]}').keys()]).toEqual(
      always,
    );
    expect([...filesOfLastCompile('no JSON').keys()]).toEqual(always);
    expect([...filesOfLastCompile(null).keys()]).toEqual([]);
  });
});

describe('the output of `compile --check`', () => {
  const names = { outFolder: 'generated', clusterYamlPath: 'cluster.yaml' };

  it('shows a unified diff from the file on disk to the compiled one, and how to fix it', () => {
    const text = before.get(appEnv)?.text ?? '';
    const found = new Map<string, GeneratedFileOnDisk>(before).set(
      appEnv,
      file(text.replace('127.0.0.1', '10.0.0.9')),
    );
    const stale = compareWithCompiled(before, found, filesOfLastCompile(previous));
    expect(renderStaleFiles(stale, before, found, names)).toMatchSnapshot();
  });

  it('replaces terminal escape codes in the content of an edited file', () => {
    const found = new Map<string, GeneratedFileOnDisk>(before).set(appEnv, file('\u001b[2JX=1\n'));
    const text = renderStaleFiles(
      compareWithCompiled(before, found, filesOfLastCompile(previous)),
      before,
      found,
      names,
    );
    expect(text).toContain('\n-\ufffd[2JX=1\n');
    expect(text).not.toContain('\u001b');
  });

  it('names a file that the compiler did not write, without showing its content', () => {
    const found = new Map<string, GeneratedFileOnDisk>(before).set('notes.txt', file(null));
    const text = renderStaleFiles(
      compareWithCompiled(before, found, filesOfLastCompile(previous)),
      before,
      found,
      names,
    );
    expect(text).toMatchSnapshot();
  });
});

describe('the list of changes that `compile` prints', () => {
  it('has one line for a new or a dropped machine, and one for each changed file', () => {
    const of = (kind: FileDifference['kind'], ...paths: string[]): FileDifference[] =>
      paths.map(path => ({ path, kind }));
    const text = renderWrittenFiles(
      [
        ...of('outdated', 'README.md', 'hosts/10.0.0.1/.env'),
        ...of('missing', 'hosts/10.0.0.2/.env', 'hosts/10.0.0.2/app.env'),
        ...of('dropped', 'hosts/10.0.0.3/.env'),
      ],
      'generated',
    );
    expect(text).toBe(
      'generated:\n  ~ README.md\n  ~ hosts/10.0.0.1/.env\n  + hosts/10.0.0.2/ (2 files)\n  - hosts/10.0.0.3/ (1 file)\n',
    );
  });

  it('is cut off after twenty lines and counts the rest', () => {
    const many = Array.from(
      { length: 50 },
      (_, index): FileDifference => ({ path: `hosts/10.0.0.${index}/.env`, kind: 'outdated' }),
    );
    expect(renderWrittenFiles(many, 'generated').split('\n').slice(-3)).toEqual([
      '  ~ hosts/10.0.0.19/.env',
      '  and 30 more',
      '',
    ]);
  });
});
