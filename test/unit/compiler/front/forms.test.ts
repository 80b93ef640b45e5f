import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { summarizeSpellingFixes } from '#compiler/forms/describe-changes.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { withLine } from './diagnose.ts';
import { meanings, places } from './meanings.ts';
import { meaningOf } from './reading.ts';

describe.each(meanings)('the canonical value (%s: %s)', (place, clean, forms) => {
  const file = places[place] ?? (() => '');

  it.each(forms)('may also be written as %s, and means the same after `format`', form => {
    const text = file(form);
    const { cluster, errors, taken } = meaningOf(text);
    expect(errors).toEqual([]);
    expect(cluster).toEqual(meaningOf(file(clean)).cluster);
    expect(cluster).not.toBeNull();
    const written = formatClusterYamlWithoutVerifying(text);
    expect(meaningOf(written)).toEqual({ cluster, errors: [], taken: [] });
    if (taken.length > 0)
      expect(summarizeSpellingFixes(taken, text)).toMatch(
        /^(?=.{1,80}$)line \d+: read .+ as .+; see `npm run format`$/,
      );
  });
});

it.each([
  [
    'images: { fe: harbor.internal/StarRocks/fe-ubuntu:3.3.18 }',
    'line 8: read …/StarRocks/fe-ubun… as …/starrocks/fe-ubunt…; see `npm run format`',
  ],
  [
    'images: { fe: "harbor.internal/StarRocks/fe-ubuntu:3.3.18" }\nallow_outage: yes',
    'line 8: read …/StarRocks/f… as …/starrocks/fe…, and 1 more; see `npm run format`',
  ],
  [
    'defaults:\n  fe_files: { core-site.xml: file:///etc/hadoop/core-site.xml }',
    'line 9: read file:///etc/hadoop/… as /etc/hadoop/core-sit…; see `npm run format`',
  ],
  ['allow_outage: "true"', 'line 8: read "true" as true; see `npm run format`'],
])('the notice about a non-canonical spelling shows the part that differs: %s', (line, told) => {
  expect(summarizeSpellingFixes(meaningOf(withLine(line)).taken, withLine(line))).toBe(told);
});

it.each([
  ['CPUs', '0,1'],
  ['CPUs', '0-7, 16-23'],
  ['name of a variable', '${S3_KEY}'],
  ['name of a variable', '${{ secrets.S3_KEY }}'],
])(
  'in a YAML flow mapping, an unquoted value (%s: %s) means the same as in quotes',
  (place, form) => {
    const [bare = '', quoted = ''] = [form, `"${form}"`].map(value => places[place]?.(value));
    const { cluster } = meaningOf(quoted);
    expect(cluster).not.toBeNull();
    expect(meaningOf(bare).cluster).toEqual(cluster);
    expect(meaningOf(formatClusterYamlWithoutVerifying(bare))).toEqual({
      cluster,
      errors: [],
      taken: [],
    });
  },
);

it('environment values such as True, 007 and 1e3 are kept exactly as written', () => {
  const env = 'A: True, B: 007, C: 1e3, D: "yes", E: FALSE, F: no';
  const { cluster, taken } = meaningOf(withLine(`defaults: { be_env: { ${env} } }`));
  expect([cluster?.hosts[0]?.be_env, taken]).toEqual([
    { A: 'True', B: '007', C: '1e3', D: 'yes', E: 'FALSE', F: 'no' },
    [],
  ]);
});

describe('an ambiguous or malformed value is refused', () => {
  it.each<[place: keyof typeof places, form: string, codes: string, reason: string]>([
    ['truth', 'maybe', 'E_TYPE', 'not the text `maybe`'],
    ['truth', '2', 'E_TYPE', '`true` or `false`, not the number 2'],
    ['number', '2.5', 'E_TYPE', 'a whole number, not the number 2.5'],
    ['seconds', '5x', 'E_TYPE', 'not the text `5x`'],
    ['seconds', '0.5s', 'E_TYPE', 'whole seconds'],
    ['size', '64', 'E_TYPE', '`M`, `G` or `T`'],
    ['size', '64,5G', 'E_TYPE E_UNKNOWN_KEY', 'has no key `5G`'],
    ['share', '80', 'E_TYPE', 'a percentage'],
    ['share', '1', 'E_TYPE', 'a percentage'],
    ['version', '4.1', 'E_VERSION', 'Write three numbers'],
    ['address', '192.168.1.10:2222', 'E_ADDRESS', 'contains a port'],
    ['address', '192.168.1', 'E_ADDRESS', 'is not an IPv4 address'],
    ['address', '192.168.1.1O', 'E_ADDRESS', 'letters that look like digits'],
    ['address', 'root@192.168.1.10', 'E_ADDRESS', 'contains a user name'],
    ['SSH server', '192.168.12', 'E_ADDRESS', 'is not an IPv4 address'],
    ['name of a variable', 's3cr3t', 'E_PASSWORD', 'looks like the secret itself'],
    ['bastion', 'none', 'E_TYPE', 'Delete it.'],
    ['bastion', 'yes', 'E_TYPE', 'is a mapping, not the text `yes`'],
    ['path', '~/starrocks', 'E_STORAGE_FOLDER', 'must be an absolute path'],
  ])('%s: %s, with %s', (place, form, codes, reason) => {
    const { errors } = meaningOf(places[place]?.(form) ?? '');
    expect(errors.map(({ code }) => code).join(' ')).toBe(codes);
    expect(errors.map(({ message, hint }) => `${message} ${hint}`).join(' ')).toContain(reason);
  });
});

describe('the `format` command', () => {
  it('touches neither comments nor layout', () => {
    const before = `# größe
cluster:   Analytics   # the name
starrocks: { version: "v4.1.8" , password: yes }
master_host: 192.168.1.10:9010
hosts:
    - 192.168.001.010   # founds
    -   192.168.1.11-13   # join
defaults:
    be: &be { mem_limit: 0.8 }   # most
    resources:
        memory: >   # all
            64 GiB
    fe_conf: { qe_max_connection: 4_096 }
`;
    expect(formatClusterYamlWithoutVerifying(before)).toBe(`# größe
cluster:   analytics   # the name
starrocks: { version: 4.1.8 , password: true }
master_host: 192.168.1.10
hosts:
    - 192.168.1.10   # founds
    -   192.168.1.11
    -   192.168.1.12
    -   192.168.1.13   # join
defaults:
    be: &be { mem_limit: 80% }   # most
    resources:
        memory: 64G   # all
    fe_conf: { qe_max_connection: 4096 }
`);
  });

  it('expands an address range inside a bracketed list too', () => {
    expect(formatClusterYamlWithoutVerifying('hosts: [192.168.1.1, "192.168.1.[10:12]"]\n')).toBe(
      'hosts: [192.168.1.1, 192.168.1.10, 192.168.1.11, 192.168.1.12]\n',
    );
  });

  it('changes nothing in a file that is already canonical', () => {
    for (const [place, clean] of meanings)
      expect(formatClusterYamlWithoutVerifying(places[place]?.(clean) ?? '')).toBe(
        places[place]?.(clean),
      );
  });

  it('leaves no non-canonical spelling behind and keeps the meaning, for any value', async () => {
    const value = fc.oneof(
      fc.constantFrom(...meanings.flatMap(([, clean, forms]) => [clean, ...forms])),
      fc.stringMatching(/^[0-9A-Za-z .:%/_-]{1,12}$/).map(text => JSON.stringify(text)),
    );
    await fc.assert(
      fc.property(fc.constantFrom(...Object.values(places)), value, (place, form) => {
        const text = place(form);
        const before = meaningOf(text);
        const after = meaningOf(formatClusterYamlWithoutVerifying(text));
        expect(after.taken).toEqual([]);
        if (before.cluster !== null) expect(after.cluster).toEqual(before.cluster);
      }),
      { numRuns: 400 },
    );
  });
});
