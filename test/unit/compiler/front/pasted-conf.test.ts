import { describe, expect, it } from 'vitest';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { formatClusterYamlWithoutVerifying } from '#compiler/forms/format.ts';
import { diagnose, withLine } from './diagnose.ts';
import { read } from './reading.ts';
import { underlined } from './underlined.ts';

/** The first of the lines is line 10. */
const below = (head: string, ...lines: string[]): string =>
  withLine(`defaults:\n  ${head}${lines.map(line => `\n    ${line}`).join('')}`);

describe.each(['fe_conf:', 'fe_conf: |', 'fe_conf: >-   # from db-1'])(
  'a conf file pasted below `%s`',
  head => {
    it.each([
      [['qe_slow_log_ms = 777', 'enable_udf=true'], { qe_slow_log_ms: '777', enable_udf: 'true' }],
      [
        ['# slow', 'qe_slow_log_ms = 777 # ms', '', '# x = 1', 'y: 2'],
        { qe_slow_log_ms: '777', y: '2' },
      ],
      [['qe_slow_log_ms\u00a0=\t5s'], { qe_slow_log_ms: '5000' }],
      [['a = x', '  b = w', 'c = z'], { a: 'x', b: 'w', c: 'z' }],
      [['"a_b" = "x",', 'export c=z'], { a_b: 'x', c: 'z' }],
      [['log_roll_size_mb = 1G'], { log_roll_size_mb: '1024' }],
      [['a = ou=x,dc=y', 'b = 1.10', 'c = 007'], { a: 'ou=x,dc=y', b: '1.10', c: '007' }],
      [
        ['a = *', 'b = [x]', 'c = x: y', 'd = null', 'e = @x'],
        { a: '*', b: '[x]', c: 'x: y', d: 'null', e: '@x' },
      ],
    ])('is read as key-value settings, before and after `format`: %j', (lines, conf) => {
      for (const text of [below(head, ...lines), below(head, ...lines).replaceAll('\n', '\r\n')]) {
        const { cluster, diagnostics } = read(text);
        expect([cluster?.hosts[0]?.fe?.conf, diagnostics]).toEqual([conf, []]);
        expect(read(formatClusterYamlWithoutVerifying(text))).toMatchObject({
          cluster,
          spellingFixes: [],
        });
      }
    });

    it('gets each diagnostic at the line that causes it', () => {
      expect(diagnose(below(head, 'x = 1', 'http_port = 8030', 'y ='))).toEqual([
        expect.stringMatching(/^11:5 E_CONF_KEY `http_port`/),
        expect.stringMatching(/^12:5 E_TYPE `y` has no value/),
      ]);
    });

    it('is accepted by the JSON schema for editors', () => {
      expect(underlined(below(head, 'x = 1', 'y = 2'))).toEqual([]);
    });
  },
);

it('format keeps the comments of a pasted file', () => {
  expect(
    formatClusterYamlWithoutVerifying(below('be_conf: |  # db-1', '# why', 'a = *  # all')),
  ).toBe(below('be_conf:  # db-1', '# why', "a: '*'  # all"));
});

it('an env file pasted below `be_env` is read as variables', () => {
  const { cluster } = read(below('be_env:', 'TZ=UTC', "A={it's}", 'B=True', 'C="x # y"'));
  expect(cluster?.hosts[0]?.be_env).toEqual({ TZ: 'UTC', A: "{it's}", B: 'True', C: 'x # y' });
});

it.each([
  [below('fe_conf:', 'a: >', '  b=c')],
  [below('fe_files:', 'x.yaml: |', '  properties: |', '    a = b')],
])('lines with `=` inside a multi-line value are not read as pasted settings: %j', text => {
  expect(read(text)).toMatchObject({ cluster: expect.anything(), spellingFixes: [] });
});

it.each([
  ['fe_conf:', 'ssl_key_password = hunter2'],
  ['fe_conf:', 'ssl_key_password: = hunter2'],
  ['fe_conf:', '{ ssl_key_password: a,hunter2 }'],
  ['fe_env:', 'HTTPS_PROXY=http://ops:hunter2@proxy'],
])('a secret in a pasted conf or env line is masked in the diagnostics: %s %s', (head, line) => {
  const text = below(head, line);
  const shown = renderForTerminal(read(text).diagnostics, text, 'never');
  expect(shown).toContain('holds a secret');
  expect(shown).not.toContain('hunter2');
});

it.each(['fe_conf:', 'be_conf: |', 'fe_env:\n    # none', 'be_secrets:', 'resources:', ''])(
  '`defaults` with %j and nothing below it changes nothing',
  head => {
    expect(read(below(head)).cluster).toEqual(read(withLine('')).cluster);
  },
);

describe('a conf line written as `key: = value`', () => {
  it.each([
    ['fe_conf:', 'a: = x', '10:8', 'a: x'],
    ['fe_conf:', 'qe_slow_log_ms: =5000', '10:21', 'qe_slow_log_ms: 5000'],
    ['be_conf:', 'sys_log_level: = INFO', '10:20', 'sys_log_level: INFO'],
  ])('causes one error that shows the line to write: %s %s', (head, line, place, right) => {
    expect(diagnose(below(head, line))).toEqual([
      `${place} E_FORMAT The value of \`${line.split(':')[0]}\` begins with \`=\`, which StarRocks would read as a part of it. | Write \`${right}\`. If the \`=\` belongs to the value, put the value in quotes.`,
    ]);
    expect(diagnose(below(head, right))).toEqual([]);
  });

  it('keeps its `=` if the value is quoted, is only `=`, or belongs to an environment variable', () => {
    expect(read(below('fe_conf:', 'a: "= x"', 'b: =')).cluster?.hosts[0]?.fe?.conf).toEqual({
      a: '= x',
      b: '=',
    });
    expect(read(below('fe_env:', 'A: = x')).cluster?.hosts[0]?.fe_env).toEqual({ A: '= x' });
  });
});

describe('an unquoted value with commas in a YAML flow mapping', () => {
  it.each([
    ['audit_log_modules', 'slow_query, query', '9:33'],
    ['a', 'ou=x,dc=y,dc=z', '9:17'],
  ])('causes one error that shows the quotes to write: %s: %s', (name, value, place) => {
    expect(diagnose(below(`fe_conf: { ${name}: ${value}, b: 1 }`))).toEqual([
      `${place} E_YAML_SYNTAX Between braces, a comma ends the value of \`${name}\`, and YAML reads the rest as keys without values. | Put the whole value in quotes: \`${name}: "${value}"\`. If a key follows the comma, give it a colon and a value.`,
    ]);
    expect(read(below(`fe_conf: { ${name}: "${value}" }`)).cluster?.hosts[0]?.fe?.conf).toEqual({
      [name]: value,
    });
  });

  it.each(['{ a: x, b: }', '{ a: "x", b }', '{ b }'])(
    'is not suspected in %s, where a key just lacks its value',
    lines => {
      expect(diagnose(below(`fe_conf: ${lines}`))).toEqual([
        expect.stringContaining('E_TYPE `b` has no value.'),
      ]);
    },
  );
});
