import { describe, expect, it } from 'vitest';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { diagnose, saidOf, withHost, withLine, withVersion } from './diagnose.ts';
import { read } from './reading.ts';

const withSecret = (text: string): string =>
  withLine(`defaults: { be_secrets: { object_storage_access_key_id: ${text} } }`);

/** Values that a person and a program read in two ways, and whose meaning is not clear: each is an error. */
describe('a value that would be misread', () => {
  it.each([
    [
      'an address of three numbers',
      withHost('ssh: { ssh_host: 192.168.12 }'),
      'Write four numbers',
    ],
    [
      'a URL',
      withLine('defaults: { fe_files: { a.xml: "https://b/a.xml" } }'),
      'Write the text of the file below',
    ],
    [
      'a word that is no truth',
      withLine('defaults: { fe_conf: { enable_auth_check: maybe } }'),
      'Write `true` or',
    ],
    [
      'a size where bytes may be counted',
      withLine('defaults: { be_conf: { write_buffer_size: 100MB } }'),
      'Write 104857600, if',
    ],
    [
      'a host key without its end',
      withHost(
        'ssh: { host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJShSwMK8ILO23Hj6XntBTsulJH8 }',
      ),
      'Copy the whole line, or delete it',
    ],
    [
      'a key of AWS where its variable belongs',
      withSecret('AKIAIOSFODNN7EXAMPLE'),
      'Write for example `object',
    ],
    [
      'more than an int of Java',
      withLine('defaults: { fe_conf: { qe_max_connection: 99999999999 } }'),
      'Write 2147483647 or less',
    ],
    [
      'more than a long',
      withLine('defaults: { fe_conf: { qe_slow_log_ms: 9223372036854775808 } }'),
      'Write 9223372036854775807 or',
    ],
    [
      'the id of an image',
      withLine('images: { fe: 0123456789ab }'),
      'Write `name:tag`, or `name@sha256:…`',
    ],
    [
      'the image of the quick start',
      withLine('images: { fe: starrocks/allin1-ubuntu:3.3.18 }'),
      'Delete it. By default',
    ],
    [
      'the same in a mirror',
      withLine('images: { be: mirror.internal/allin1-ubi:3.3.18 }'),
      'Delete it. By default',
    ],
  ])('is refused: %s', (_name, text, hint) => {
    expect(diagnose(text)).toEqual([expect.stringContaining(` | ${hint}`)]);
  });

  it.each([
    [
      'the image of a BE for the FEs',
      withLine('images: { fe: mirror/be-ubuntu:3.3.18 }'),
      'W_IMAGE_SERVICE',
    ],
    [
      'a secret in capitals where its variable belongs',
      withSecret('GEHEIM2024'),
      'W_PASSWORD_NAME',
    ],
    [
      'a user whose name is that of root in capitals',
      withVersion('3.3.18, user: Root'),
      'W_USER_NAME',
    ],
    [
      'two wrong letters in a long key',
      withLine('defaults: { fe_conf: { qe_max_conections: 2048 } }'),
      'W_CONF_KEY',
    ],
  ])('is compiled with a warning: %s', (_name, text, code) => {
    const { cluster, diagnostics } = read(text);
    expect([cluster === null, diagnostics.map(one => one.code)]).toEqual([false, [code]]);
  });

  it('is not printed in the message if it may be a secret', () => {
    const text = withSecret('AKIAIOSFODNN7EXAMPLE');
    const { diagnostics } = read(text);
    expect(
      JSON.stringify(diagnostics) + renderForTerminal(diagnostics, text, 'never'),
    ).not.toContain('AKIA');
  });

  it('is not suspected in spellings and sizes that StarRocks reads correctly', () => {
    const be =
      'disable_storage_page_cache: TRUE, datacache_disk_size: 50.5G, storage_page_cache_limit: 20%';
    expect(saidOf(`fe_conf: { enable_udf: no }, be_conf: { ${be} }`)).toEqual([]);
    const largest = 'qe_max_connection: 2147483647, qe_slow_log_ms: 9223372036854775807';
    expect(saidOf(`fe_conf: { ${largest} }`)).toEqual([]);
    for (const size of ['50 G', '-1', '0', '.5T'])
      expect(saidOf(`be_conf: { datacache_disk_size: ${size} }`), size).toEqual([]);
  });
});
