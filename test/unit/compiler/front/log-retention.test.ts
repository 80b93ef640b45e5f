import { describe, expect, it } from 'vitest';
import { feConf } from '#compiler/emit/conf.ts';
import { saidOf } from './diagnose.ts';

describe('how long logs stay', () => {
  it('is up to the user, for every log of an FE', () => {
    const lines = [
      'log_roll_size_mb: 1024, sys_log_roll_num: 90, sys_log_delete_age: 3d, sys_log_roll_interval: HOUR',
      'audit_log_roll_num: 90, audit_log_delete_age: 90d, audit_log_roll_interval: DAY, audit_log_enable_compress: false',
      'big_query_log_delete_age: 36h, dump_log_delete_age: 1d12h, internal_log_roll_num: 5, profile_log_delete_age: 1d',
    ];
    expect(saidOf(`fe_conf: { ${lines.join(', ')} }`)).toEqual([]);
  });

  it('replaces the line of the compiler: an FE would take the last of two', () => {
    const text = feConf({ audit_log_delete_age: '90d' });
    expect(text.match(/^audit_log_delete_age = .*$/gm)).toEqual(['audit_log_delete_age = 90d']);
  });

  it.each([
    ['sys_log_delete_age: 7', '`sys_log_delete_age` must be a time in days or hours, but is `7`.'],
    ['audit_log_delete_age: 7 days', '`audit_log_delete_age` must be a time in days or hours, but is `7 days`.'],
    ['sys_log_delete_age: d', '`sys_log_delete_age` must be a time in days or hours, but is `d`.'],
    ['sys_log_roll_interval: WEEK', '`sys_log_roll_interval` must be `DAY` or `HOUR`, but is `WEEK`.'],
    ['sys_log_roll_num: 0', '`sys_log_roll_num` must be a number above 0, but is `0`.'],
    ['log_roll_size_mb: 1K', '`log_roll_size_mb` must be a number above 0, but is `1K`.'],
  ])('is refused where an FE would not start, or not log: %s', (line, message) => {
    expect(saidOf(`fe_conf: { ${line} }`)).toEqual([expect.stringContaining(`E_FORMAT ${message} | For example \``)]);
  });

  it('has other keys for a BE than for an FE', () => {
    expect(saidOf('be_conf: { sys_log_roll_num: 5, sys_log_roll_mode: TIME-DAY }')).toEqual([]);
    expect(saidOf('be_conf: { sys_log_delete_age: 7d }')).toEqual([
      '8:24 W_CONF_KEY `sys_log_delete_age` has no effect: a BE does not read it. | Write `sys_log_roll_mode` or `sys_log_roll_num`.',
    ]);
    expect(saidOf('be_conf: { sys_log_roll_mode: SIZE-GB-1 }')).toEqual([
      expect.stringContaining('E_FORMAT `sys_log_roll_mode` must be `TIME-DAY`'),
    ]);
    expect(saidOf('fe_conf: { sys_log_roll_mode: SIZE-MB-1024 }')).toEqual([
      expect.stringContaining('W_CONF_KEY `sys_log_roll_mode` has no effect: an FE does not read it.'),
    ]);
  });
});

describe('the log level', () => {
  it.each([
    ['be_conf', 'WARN', '`WARN` is not a log level of a BE, which would not start. | Write `WARNING`.'],
    ['fe_conf', 'warning', '`warning` is not a log level of an FE, which would not start. | Write `WARN`.'],
    ['be_conf', 'DEBUG', '| Write `INFO`, `WARNING`, `ERROR`, `FATAL`.'],
    ['fe_conf', '3', '| Write `DEBUG`, `INFO`, `WARN`, `ERROR`, `FATAL`.'],
  ])('of %s is not %s', (file, level, message) => {
    const [only, ...more] = saidOf(`${file}: { sys_log_level: ${level} }`);
    expect(only).toContain('E_FORMAT');
    expect(only).toContain(message);
    expect(more).toEqual([]);
  });

  it('is written as each of them reads it', () => {
    expect(saidOf('fe_conf: { sys_log_level: WARN }, be_conf: { sys_log_level: warning }')).toEqual([]);
  });
});
