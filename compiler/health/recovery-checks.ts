/** The health checks for troubles that a manual recovery or a snapshot can leave behind. */

import { abbreviateList } from '../base/message-text.ts';
import { anyOf, byHand, command, manualWay, way } from '../base/way-out.ts';
import {
  failure,
  type HealthCheck,
  judgeReading,
  type MetricSample,
  warning,
} from './health-check.ts';

const DELETE_AND_RESTART = way`${byHand('other', 'delete the line from `fe_conf`, and from conf/fe/fe.conf on that machine')}. Then run ${command('restart', { service: 'starrocks-fe' })}.`;

/** Only this metric shows a second leader: each side's SHOW FRONTENDS may name the same leader (seen on real FEs). */
export const callsItselfLeader = (metrics: readonly MetricSample[]): boolean =>
  metrics.some(
    ({ name, labels, value }) =>
      name === 'node_info' && labels['type'] === 'is_master' && value === 1,
  );

const TWO_LEADERS: HealthCheck<'fe'> = {
  name: 'two-leaders',
  endangers: 'reads and writes',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'one leader',
  failsWhen: 'when more than one FE calls itself the leader',
  whyItMatters: 'Both acknowledge writes, and the BEs keep only some of them.',
  advice: manualWay(
    'Stop all loads. If it lasts for a minute, follow "Two leaders" in the manual’s page "Disaster recovery".',
  ),
  metricNames: ['node_info'],
  judge: ({ address, leaderAddresses }) =>
    judgeReading(leaderAddresses, 'the roles of the FEs', leaders =>
      leaders.length > 1 && leaders.includes(address)
        ? failure(`The FEs on ${leaders.join(' and ')} each call themselves the leader.`)
        : null,
    ),
};

export const OLDER_METADATA: HealthCheck<'metadata'> = {
  name: 'older-metadata',
  endangers: 'reads and writes',
  subject: 'metadata',
  modes: 'shared-nothing',
  healthyStateText: 'metadata with every version that the BEs have',
  failsWhen:
    'when the BEs have versions of a table that the leader does not know, as after the FEs have come back from a snapshot',
  whyItMatters: 'Queries lack the newest rows, and the BEs acknowledge new writes but ignore them.',
  advice: manualWay(
    'Run `docker stop starrocks-fe` on each FE machine at once. Then follow "The FEs are back from a snapshot" in the manual’s page "Disaster recovery".',
  ),
  judge: behind =>
    judgeReading(behind, 'whether the metadata is as new as the data of the BEs', tables =>
      tables.length === 0
        ? null
        : failure(
            `The metadata is older than the BEs' data of ${abbreviateList(tables.toSorted(usersFirst), 3)}, as after a snapshot of an FE's machine was restored.`,
          ),
    ),
};

const usersFirst = (a: string, b: string): number =>
  Number(a.startsWith('_statistics_.')) - Number(b.startsWith('_statistics_.'));

const RECOVERY_SETTINGS = ['bdbje_reset_election_group', 'metadata_enable_recovery_mode'];

const RECOVERY_SETTING: HealthCheck<'fe'> = {
  name: 'recovery-setting',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'no setting of a recovery',
  failsWhen: 'when an FE runs with `bdbje_reset_election_group` or `metadata_enable_recovery_mode`',
  whyItMatters:
    'With the reset flag, its next start makes a second leader. In recovery mode, a leader refuses every load.',
  advice: anyOf(
    'If a `recover` is unfinished, run it again: it removes the setting.',
    DELETE_AND_RESTART,
  ),
  switchNames: RECOVERY_SETTINGS,
  judge: ({ address, settingTexts }) =>
    judgeReading(settingTexts, `the settings of the FE on ${address}`, texts => {
      const enabled = RECOVERY_SETTINGS.filter(name => texts[name] === 'true');
      if (enabled.length === 0) return null;

      return failure(`The FE on ${address} has ${enabled.join(' and ')} switched on.`);
    }),
};

const NO_AUTHENTICATION: HealthCheck<'fe'> = {
  name: 'no-authentication',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'a check of passwords',
  warnsWhen: 'when an FE runs with `enable_auth_check = false`',
  whyItMatters: 'Everybody who reaches it can log in as root.',
  advice: DELETE_AND_RESTART,
  switchNames: ['enable_auth_check'],
  judge: ({ address, settingTexts }) =>
    judgeReading(settingTexts, `the settings of the FE on ${address}`, texts =>
      texts['enable_auth_check'] === 'false'
        ? warning(`The FE on ${address} takes any password.`)
        : null,
    ),
};

export const RECOVERY_CHECKS: readonly HealthCheck[] = [
  TWO_LEADERS,
  OLDER_METADATA,
  RECOVERY_SETTING,
  NO_AUTHENTICATION,
];
