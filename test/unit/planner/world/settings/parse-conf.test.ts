import { expect, it } from 'vitest';
import { parseHandWrittenConf } from '#deploy/planner/world/settings/parse-conf.ts';

const read = (text: string, kind: 'fe' | 'be' = 'fe') =>
  Object.fromEntries(parseHandWrittenConf(kind, text, { HOME: '/srv' }));

it.each([
  ['an equals sign', 'qe_slow_log_ms = 777'],
  ['a colon', 'qe_slow_log_ms: 777'],
  ['a space', 'qe_slow_log_ms\t777  '],
  ['the line ends of Windows', '# x\r\nqe_slow_log_ms=777\r\n'],
  ['those of old Macs', '# x\rqe_slow_log_ms=777\r'],
])('a hand-written conf line with %s is read as a setting', (_how, text) => {
  expect(read(text)).toEqual({ qe_slow_log_ms: '777' });
});

it.each([
  ['a no-break space', 'qe_slow_log_ms\u00a0= 777'],
  ['a byte order mark', '\ufeffqe_slow_log_ms = 777'],
  ['a full-width sign', 'qe_slow_log_ms＝777'],
])('a conf line with %s is not read as a setting, because StarRocks ignores it', (_how, text) => {
  expect(read(text)).toEqual({});
});

it('known environment variables in a conf value are expanded, and unknown ones are kept', () => {
  expect(read('sys_log_dir = ${HOME}/log/${OTHER}')).toEqual({ sys_log_dir: '/srv/log/${OTHER}' });
});

it.each([
  [
    'audit_log_modules = slow_query, \\\r\n    query\nx_y = 1',
    { audit_log_modules: 'slow_query, query', x_y: '1' },
  ],
  ['a_b = 1\\\nc_d = 2', { a_b: '1c_d = 2' }],
  ['a_b = 1\\\\\nc_d = 2\\', { a_b: '1\\', c_d: '2' }],
  ['# a_b = 1 \\\nc_d = 2\n  ! e_f = 3', { c_d: '2' }],
  ['a_b = ldap\\://h\\u00e4', { a_b: 'ldap://hä' }],
  ['JAVA_OPTS="-Xmx8g \\\n-Da=b"', { JAVA_OPTS: '"-Xmx8g -Da=b"' }],
])('an FE reads continued lines and escapes: %j', (text, settings) => {
  expect(read(text)).toEqual(settings);
});

it.each([
  ['mem_limit: 80%\nbe_port 9061', {}],
  [
    'storage_root_path = /a;\\\n  /b\r\nbe_port = 9061\r\n',
    { storage_root_path: '/a;\\', be_port: '9061' },
  ],
  ['doris_scanner_row_num = 1', { scanner_row_num: '1' }],
  ['JAVA_OPTS="-Xmx8g \\\n-Da=b"', { JAVA_OPTS: '"-Xmx8g -Da=b"' }],
])('a BE reads each line by itself, and only with an equals sign: %j', (text, settings) => {
  expect(read(text, 'be')).toEqual(settings);
});
