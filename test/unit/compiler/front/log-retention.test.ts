import { describe, expect, it } from 'vitest';
import { renderFeConf } from '#compiler/emit/conf.ts';
import { saidOf } from './diagnose.ts';
import { expectDiagnostics } from './expect-diagnostics.ts';

describe('log retention settings', () => {
  it('are accepted for every log of an FE', () => {
    const lines = [
      'log_roll_size_mb: 1024, sys_log_roll_num: 90, sys_log_delete_age: 3d, sys_log_roll_interval: HOUR',
      'audit_log_roll_num: 90, audit_log_delete_age: 90d, audit_log_roll_interval: DAY, audit_log_enable_compress: false',
      'big_query_log_delete_age: 36h, dump_log_delete_age: 1d12h, internal_log_roll_num: 5, profile_log_delete_age: 1d',
    ];
    expect(saidOf(`fe_conf: { ${lines.join(', ')} }`)).toEqual([]);
  });

  it("replace the compiler's default line in fe.conf instead of adding a second one", () => {
    const text = renderFeConf({ audit_log_delete_age: '90d' });
    expect(text.match(/^audit_log_delete_age = .*$/gm)).toEqual(['audit_log_delete_age = 90d']);
  });

  it.each([
    ['sys_log_delete_age: 7', '8:44 E_FORMAT'],
    ['audit_log_delete_age: 7 days', '8:46 E_FORMAT'],
    ['sys_log_delete_age: d', '8:44 E_FORMAT'],
    ['sys_log_roll_interval: WEEK', '8:47 E_FORMAT'],
    ['sys_log_roll_num: 0', '8:42 E_FORMAT'],
    ['log_roll_size_mb: 1K', '8:42 E_FORMAT'],
  ])(
    'are refused with a value with which an FE would not start or not log: %s',
    (line, expected) => {
      expectDiagnostics(saidOf(`fe_conf: { ${line} }`), [expected]);
    },
  );

  it('are checked against different keys for a BE and for an FE', () => {
    expect(saidOf('be_conf: { sys_log_roll_num: 5, sys_log_roll_mode: TIME-DAY }')).toEqual([]);
    expectDiagnostics(saidOf('be_conf: { sys_log_delete_age: 7d }'), ['8:24 W_CONF_KEY']);
    expect(saidOf('be_conf: { sys_log_roll_mode: SIZE-GB-1 }')).toEqual([
      expect.stringContaining('E_FORMAT `sys_log_roll_mode` must be `TIME-DAY`'),
    ]);
    expectDiagnostics(saidOf('fe_conf: { sys_log_roll_mode: SIZE-MB-1024 }'), ['8:24 W_CONF_KEY']);
  });
});

describe('the log level', () => {
  it.each([
    [
      'be_conf',
      'WARN',
      '`WARN` is not a log level of a BE, which would not start. | Write `WARNING`.',
    ],
    [
      'fe_conf',
      'warning',
      '`warning` is not a log level of an FE, which would not start. | Write `WARN`.',
    ],
    ['be_conf', 'DEBUG', '| Write `INFO`, `WARNING`, `ERROR`, `FATAL`.'],
    ['fe_conf', '3', '| Write `DEBUG`, `INFO`, `WARN`, `ERROR`, `FATAL`.'],
  ])('in %s is refused if it is %s', (file, level, message) => {
    const [only, ...more] = saidOf(`${file}: { sys_log_level: ${level} }`);
    expect(only).toContain('E_FORMAT');
    expect(only).toContain(message);
    expect(more).toEqual([]);
  });

  it('is accepted as WARN for an FE and as warning for a BE', () => {
    expect(saidOf('fe_conf: { sys_log_level: WARN }, be_conf: { sys_log_level: warning }')).toEqual(
      [],
    );
  });
});
