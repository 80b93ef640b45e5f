import { describe, expect, it } from 'vitest';
import type { Diagnostic } from '#compiler/diagnostics/diagnostic.ts';
import { nearestMatch } from '#compiler/diagnostics/nearest.ts';
import {
  renderAsAnnotations,
  renderAsJson,
  renderForTerminal,
} from '#compiler/diagnostics/render.ts';
import { three, withHosts, withLine, withVersion } from './diagnose.ts';
import { read } from './reading.ts';

const diagnosticsOf = (text: string): Diagnostic[] => read(text).diagnostics;
const onTerminal = (text: string): string => renderForTerminal(diagnosticsOf(text), text, 'never');

describe('diagnostics on a terminal', () => {
  it('show a sentence, the source line with a caret, and what to do', () => {
    expect(onTerminal(withLine('defaults: { ports: { edit_log_prot: 9010 } }'))).toBe(
      [
        'error[E_UNKNOWN_KEY]: `ports` has no key `edit_log_prot`.',
        ' --> cluster.yaml:8:22',
        '  |',
        '8 | defaults: { ports: { edit_log_prot: 9010 } }',
        '  |                      ^^^^^^^^^^^^^',
        '  |',
        '  = help: Write `edit_log_port: 9010`.',
        '',
        '1 error.',
        '',
      ].join('\n'),
    );
  });

  it('show both lines of a duplicate', () => {
    expect(onTerminal(withHosts('192.168.1.10', '192.168.1.11', '192.168.1.11'))).toContain(
      [
        '7 |   - 192.168.1.11',
        '  |     ^^^^^^^^^^^^',
        '6 |   - 192.168.1.11',
        '  |     - first written here',
      ].join('\n'),
    );
  });

  it('end with the number of errors and warnings', () => {
    const text = `${withHosts('192.168.1.10', 'db-2').replace('3.3.18', 'latest')}default_replication_num: 2\ndefaults: { ports: { be_port: 40000 } }\n`;
    expect(onTerminal(text)).toMatch(/\n2 errors, 2 warnings\.\n$/);
  });

  it('are empty for a valid file', () => {
    expect(onTerminal(three)).toBe('');
  });

  it('are coloured only on request', () => {
    const diagnostics = diagnosticsOf(withLine('zzz: 1'));
    expect(renderForTerminal(diagnostics, withLine('zzz: 1'), 'always')).toContain(
      '\x1b[91merror[E_UNKNOWN_KEY]\x1b[39m',
    );
    expect(onTerminal(withLine('zzz: 1'))).not.toContain('\x1b');
  });

  it('never show a password, whatever else is wrong with its line', () => {
    const shown = onTerminal(withVersion('latest, password: hunter2, x: 1'));
    const stars = '*'.repeat('hunter2, x: 1 }'.length);
    expect(shown).toContain(`2 | starrocks: { version: latest, password: ${stars}\n`);
    expect(shown.match(/^error\[\w+/gm)).toEqual([
      'error[E_VERSION',
      'error[E_PASSWORD',
      'error[E_UNKNOWN_KEY',
    ]);
    expect(shown).not.toContain('hunter2');
    expect(onTerminal('starrocks:\n  "password": hun: ter2\n')).not.toContain('ter2');
  });

  it.each([
    ['fe_conf: { ssl_keystore_password: Geheim123 }', 'fe_conf: { ssl_keystore_password: '],
    ['fe_conf: { some_setting: AKIAIOSFODNN7EXAMPLE }', 'fe_conf: { some_setting: '],
    ['fe_conf: { ldap_admin_pwd: Geheim123, http_port: 1 }', 'fe_conf: { ldap_admin_pwd: '],
  ])('mask the secret in `%s`', (written, shown) => {
    const text = onTerminal(`${withVersion('4.1.8')}defaults: { ${written} }\n`);
    expect(text).toContain(`defaults: { ${shown}***`);
    expect(text).not.toMatch(/Geheim123|AKIAIOS/);
  });

  it("do not mask a line that only names the password's variable", () => {
    expect(onTerminal(withVersion('latest, password: ROOT_PW'))).toContain('password: ROOT_PW }');
  });

  it('shorten a very long source line around the error', () => {
    const text = withLine(`# \nkafka_host: [${'x, '.repeat(5000)}]`);
    for (const line of onTerminal(text).split('\n')) expect(line.length).toBeLessThan(200);
  });

  it('contain no control characters from the file', () => {
    expect(onTerminal(`cluster: \x1b[31mred\n`)).not.toContain('\x1b');
    expect(
      onTerminal(three.replace('analytics', '"\\e[31m"').replace('192.168.1.11', '"\\e]0;x\\a"')),
    ).not.toMatch(/(?!\n)\p{Cc}/u);
  });
});

describe('diagnostics as GitHub annotations', () => {
  it('are workflow commands with the file, line and column', () => {
    const annotations = renderAsAnnotations(
      diagnosticsOf(withHosts('192.168.1.10', '192.168.1.11', 'db-3')),
    );
    expect(annotations).toMatch(
      /^::error file=cluster.yaml,line=7,endLine=7,col=5,endColumn=9,title=.*\(E_ADDRESS_NAME\)::/,
    );
    expect(annotations).toMatchSnapshot();
  });

  it('escape text from the file, so that it cannot inject another workflow command', () => {
    const [diagnostic] = diagnosticsOf(withLine('zzz: 1'));
    if (diagnostic === undefined) throw new Error('no diagnostic');
    const hostile = {
      ...diagnostic,
      file: 'a,line=1:b\n::error::',
      message: '100%\r\n::set-output name=x::y',
    };
    const written = renderAsAnnotations([hostile]);
    expect(written.split('\n')).toHaveLength(2);
    expect(written).toContain('file=a%2Cline=1%3Ab%0A%3A%3Aerror%3A%3A,');
    expect(written).toContain('::100%25%0D%0A::set-output name=x::y');
  });

  it("use GitHub's word for each severity", () => {
    const text = withHosts('192.168.1.10', '{ address: 192.168.1.11, be: { count: 2 } }');
    expect(renderAsAnnotations(diagnosticsOf(text)).match(/^::\w+/gm)).toEqual([
      '::warning',
      '::warning',
      '::notice',
    ]);
  });
});

it('diagnostics rendered as JSON keep all their fields', () => {
  const diagnostics = diagnosticsOf(withHosts('192.168.1.10', '192.168.1.11', '192.168.1.11'));
  expect(JSON.parse(renderAsJson(diagnostics))).toEqual({ diagnostics });
  expect(diagnostics[0]).toMatchObject({
    code: 'E_ADDRESS_DUPLICATE',
    severity: 'error',
    related: [{ line: 6, column: 5 }],
  });
});

it.each([
  ['edit_log_prot', 'edit_log_port'],
  ['Query_Port', 'query_port'],
  ['http', undefined],
  ['x'.repeat(1000), undefined],
])('the spelling suggestion for the key %s is %s', (word, expected) => {
  expect(nearestMatch(word, ['http_port', 'query_port', 'edit_log_port'])).toBe(expected);
});
