import { describe, expect, it } from 'vitest';
import { diagnose, three, withHosts } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';
import { read } from './reading.ts';
import { wayOut } from './to-the-end.ts';

/** A file with every kind of line: keys, mappings, entries of lists, entries that are mappings. */
const file = `cluster: warehouse
starrocks:
  version: 3.4.5
  password: true
master_host: 10.20.0.11
defaults:
  fe: none
  ssh:
    user: deploy
    sudo: true
  be:
    storage:
      - path: /disk1/be
        medium: SSD
      - path: /disk2/be
  fe_conf:
    max_query_retry_time: 3
hosts:
  - address: 10.20.0.11
    fe: follower
    labels:
      location: rack:r1
  - 10.20.0.12
  - 10.20.0.13
`;
const lines = file.split('\n').slice(0, -1);

const slips: readonly [string, (line: string) => string][] = [
  ['a column too deep', line => ` ${line}`],
  ['a column too far left', line => line.replace(/^ /, '')],
  ['without the space after the colon', line => line.replace(': ', ':')],
  ['without the colon', line => line.replace(/:(?= |$)/, '')],
  ['with `=` for the colon', line => line.replace(': ', ' = ')],
  ['without the space after the dash', line => line.replace('- ', '-')],
  ['with a dash too many', line => line.replace(/^( *)(?=[a-z])/, '$1- ')],
  ['with a tab', line => line.replace(/^ {2}/, '\t')],
  ['with a quote that is not closed', line => line.replace(/: (?=\S)/, ': "')],
];

describe('a line of cluster.yaml with a YAML typo', () => {
  it.each(slips)(
    '(%s) either means the same, or causes one error at that line or its neighbour',
    (_what, slip) => {
      const clean = read(file);
      let refused = 0;
      for (const [index, line] of lines.entries()) {
        const changed = slip(line);
        if (changed === line) continue;
        const text = `${lines.with(index, changed).join('\n')}\n`;
        const { cluster, diagnostics } = read(text);
        if (cluster !== null) {
          expect(cluster, changed).toEqual(clean.cluster);
          continue;
        }
        refused += 1;
        const errors = diagnostics.filter(({ severity }) => severity === 'error');
        expect(errors.length, `${changed}: ${JSON.stringify(errors)}`).toBe(1);
        expect(Math.abs((errors[0]?.line ?? 0) - index - 1), changed).toBeLessThanOrEqual(1);
      }
      expect(refused).toBeGreaterThan(2);
    },
  );
});

describe('following the hints for a line with a YAML typo', () => {
  it.each(slips)('(%s) never leads to the same message again', (_what, slip) => {
    const ways = lines.flatMap((line, index) =>
      slip(line) === line ? [] : [wayOut(`${lines.with(index, slip(line)).join('\n')}\n`)],
    );
    expect(ways.length).toBeGreaterThan(2);
    const endless = ways.filter(way => /^(the same again|no end)$/.test(way.at(-1) ?? ''));
    expect(endless.map(way => way.join('\n')).join('\n\n')).toBe('');
  });
});

describe('the error message for a typo', () => {
  it.each<[string, string, string]>([
    [
      'a key that is too deep',
      three.replace('- 192.168.1.10', '- address: 192.168.1.10\n     fe: follower'),
      '6:6 E_YAML_SYNTAX',
    ],
    [
      'an entry that its neighbour swallows',
      three.replace('  - 192.168.1.11', '    - 192.168.1.11'),
      '6:5 E_YAML_SYNTAX',
    ],
    [
      'an entry without its dash',
      three.replace('- 192.168.1.11', '  192.168.1.11'),
      '6:5 E_YAML_SYNTAX',
    ],
    ['a bullet', three.replace('- 192.168.1.11', '* 192.168.1.11'), '6:3 E_YAML_SYNTAX'],
    [
      'keys on one line without braces',
      three.replace('- 192.168.1.10', '- address: 192.168.1.10, fe: follower'),
      '5:3 E_YAML_SYNTAX',
    ],
    [
      'a mapping on the line of its key',
      three.replace('{ version: 3.3.18 }', 'version: 3.3.18'),
      '2:1 E_YAML_SYNTAX',
    ],
    [
      'a list on the line of its key',
      `${three.replace(/hosts:[\s\S]*/, '')}hosts: - 192.168.1.10\n`,
      '4:1 E_YAML_SYNTAX',
    ],
    ['a word alone', `${three}hello\n`, '8:1 E_YAML_SYNTAX'],
    [
      'a password on such a line',
      three.replace('cluster:', 'password hunter2\ncluster:'),
      '1:1 E_YAML_SYNTAX',
    ],
    [
      'a conflict that a merge left',
      three.replace(
        '  - 192.168.1.12',
        '<<<<<<< HEAD\n  - 192.168.1.12\n=======\n  - 192.168.1.13\n>>>>>>> other',
      ),
      '7:1 E_FILE_PASTED',
    ],
    ['a fence of Markdown', `\`\`\`yaml\n${three}\`\`\`\n`, '1:1 E_FILE_PASTED'],
    [
      'the shell command around a file',
      `cat > cluster.yaml <<'EOF'\r\n${three.replaceAll('\n', '\r\n')}EOF\r\n`,
      '1:1 E_FILE_PASTED',
    ],
    ['a tag of YAML 1.1', `${three}defaults: !!omap\n  - fe: none\n`, '8:11 E_YAML_TAG'],
  ])('names the cause and what to write: %s', (_what, text, expected) => {
    expectDiagnostics(diagnose(text), [expected]);
  });

  it('is printed once for the same typo on three hundred lines', () => {
    const hosts = Array.from(
      { length: 300 },
      (_, index) => `10.0.${index >> 7}.${(index & 127) + 1}:2222`,
    );
    const said = diagnose(withHosts(...hosts).replace('192.168.1.10', '10.0.0.1'));
    expect(said.filter(line => line.includes(' E_'))).toEqual([
      expect.stringMatching(
        /^5:5 E_ADDRESS .* contains a port \(the same in lines 6, 7, 8 and 296 more\)\./,
      ),
    ]);
  });
});
