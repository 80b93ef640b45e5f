import { describe, expect, it } from 'vitest';
import { diffSettingsAgainstMachines } from '#deploy/remote/repository/settings-diff.ts';
import { Compiled } from '../compiled.ts';

const FE = '192.168.1.10/starrocks-fe';

/** What the nodes can take over when cluster.yaml goes from one text to the other, by node key. */
function live(
  before: string,
  after: string,
  versions: readonly [string, string] = ['4.1.8', '4.1.8'],
) {
  const [from, to] = [
    new Compiled(before, { version: versions[0] }),
    new Compiled(after, { version: versions[1] }),
  ];
  const changes =
    diffSettingsAgainstMachines(to.desired, to.runningAs(from)).live_changes_by_node ?? {};
  return Object.fromEntries(Object.entries(changes).map(([key, { settings }]) => [key, settings]));
}
const fe = (conf: string) => `defaults: { fe_conf: { ${conf} } }\n`;
const be = (conf: string) => `defaults: { be_conf: { ${conf} } }\n`;
const onAll = (service: string, settings: object) =>
  Object.fromEntries(
    [10, 11, 12].map(host => [`192.168.1.${host}/starrocks-${service}`, settings]),
  );

describe('a running node applies without a restart', () => {
  it('a changed value, a new setting, and the default of a removed setting', () => {
    const [slow, slower] = [fe('qe_slow_log_ms: 3000'), fe('qe_slow_log_ms: 4000')];
    expect(live(slow, slower)).toEqual(onAll('fe', { qe_slow_log_ms: '4000' }));
    expect(live('', slow)).toEqual(onAll('fe', { qe_slow_log_ms: '3000' }));
    expect(live(slow, '')).toEqual(onAll('fe', { qe_slow_log_ms: '5000' }));
    expect(live(be('tablet_max_versions: 900'), '')).toEqual(
      onAll('be', { tablet_max_versions: '1000' }),
    );
  });

  it('several settings at once', () => {
    expect(live('', fe('qe_slow_log_ms: 3000, enable_statistic_collect: FALSE'))).toEqual(
      onAll('fe', { qe_slow_log_ms: '3000', enable_statistic_collect: 'false' }),
    );
  });
});

describe('a node needs a restart', () => {
  it.each([
    ['for a setting that it reads when it starts', '', fe('qe_max_connection: 2048')],
    [
      'for two settings, if it reads one of them when it starts',
      '',
      fe('qe_slow_log_ms: 3000, qe_max_connection: 2048'),
    ],
    ['for one that it accepts live without an effect', '', fe('mv_plan_cache_max_size: 10')],
    ['for one that deletes data at once', '', fe('catalog_trash_expire_second: 10')],
    ['for a log level, which a BE does not change', '', be('sys_log_level: WARNING')],
    [
      'for a secret, which would stand in the log',
      fe('authentication_ldap_simple_bind_root_pwd: a'),
      fe('authentication_ldap_simple_bind_root_pwd: b'),
    ],
    [
      'for one from a variable',
      '',
      'defaults: { fe_secrets: { authentication_ldap_simple_bind_base_dn: LDAP } }\n',
    ],
    [
      'for an account whose password is a secret',
      'defaults: { fe_secrets: { authentication_ldap_simple_bind_root_pwd: ONE } }\n',
      'defaults: { fe_secrets: { authentication_ldap_simple_bind_root_pwd: TWO }, fe_conf: { authentication_ldap_simple_bind_root_dn: two } }\n',
    ],
    [
      'if its memory changes as well',
      '',
      `defaults: { fe_conf: { qe_slow_log_ms: 3000 }, resources: { fe_heap: 1G } }\n`,
    ],
  ])('%s', (_, before, after) => {
    expect(
      Object.keys(live(before, after)).filter(key => key === FE || key.endsWith('-be')),
    ).toEqual([]);
  });

  it('if its release cannot change the setting live, or if the release changes too', () => {
    const after = fe('tablet_stat_update_interval_second: 10');
    expect(live('', after, ['3.4.10', '3.4.10'])).toEqual({});
    expect(live('', after, ['3.5.21', '3.5.21'])).not.toEqual({});
    expect(live('', after, ['4.0.16', '4.1.8'])).toEqual({});
  });

  it('if a setting changes on one FE only, because StarRocks would set it live on all FEs', () => {
    const [from, to] = [
      new Compiled(),
      new Compiled('', {
        hosts: [
          '{ address: 192.168.1.10, fe_conf: { qe_slow_log_ms: 3000 } }',
          '192.168.1.11',
          '192.168.1.12',
        ],
      }),
    ];
    expect(
      diffSettingsAgainstMachines(to.desired, to.runningAs(from)).live_changes_by_node,
    ).toEqual({});
  });
});
