import { knownValue, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import type { FolderDisk, NodeFacts } from '#compiler/health/health-check.ts';
import {
  healthSettingReader,
  type JudgedCheck,
  judgeHealth,
  unreadNodeFacts,
} from '#compiler/health/health-checks.ts';
import { parseStarRocksByteSize } from '../../planner/world/byte-sizes.ts';
import { journalOf } from '../../planner/world/health/health-facts.ts';
import { leaderRow } from '../../planner/world/nodes/member-rows.ts';
import type { BackendRow } from '../../planner/world/nodes/status-rows.ts';
import type { ClusterSurvey, SettingValues } from '../../remote/starrocks/survey-types.ts';

function frontendSettings(
  { fe_settings }: ClusterSurvey,
  host: string | undefined,
): SettingValues | undefined {
  const settings = fe_settings[host ?? ''];
  return settings?.known === true ? settings.value : undefined;
}

/** Returns the results of the health checks for each FE, as far as a survey has their facts. */
export function healthOfFrontends(survey: ClusterSurvey): JudgedCheck[][] {
  const leader = survey.has_leader ? leaderRow(survey.frontends) : undefined;
  const leaderSettings = frontendSettings(survey, leader?.host);
  return survey.frontends.map(row =>
    judgeHealth('fe', {
      ...unreadNodeFacts(row.host),
      runningSettingValue: healthSettingReader(frontendSettings(survey, row.host), leaderSettings),
      journal: journalOf(row, leader),
    }).filter(({ wasNotAsked }) => !wasNotAsked),
  );
}

/** Returns the results of the health checks for the disks that the BE uses. */
export function healthOfBackend(survey: ClusterSurvey, { id, host }: BackendRow): JudgedCheck[] {
  const { frontends, be_settings } = survey;
  const answer = survey.disks[id];
  if (answer?.known !== true) return [];

  const leaderSettings = frontendSettings(survey, leaderRow(frontends)?.host);
  return judgeHealth('be', {
    ...unreadNodeFacts(host),
    runningSettingValue: healthSettingReader(
      be_settings.known ? be_settings.value[id] : undefined,
      leaderSettings,
    ),
    disks: disksInBytes(answer.value.filter(({ state }) => state === 'ONLINE')),
  }).filter(({ wasNotAsked }) => !wasNotAsked);
}

function disksInBytes(
  shown: readonly Readonly<Record<'path' | 'free' | 'total', string>>[],
): NodeFacts['disks'] {
  const disks: FolderDisk[] = [];
  for (const { path, free, total } of shown) {
    const free_bytes = parseStarRocksByteSize(free);
    const total_bytes = parseStarRocksByteSize(total);
    if (free_bytes === null || !total_bytes)
      return unknownWithReason(`the leader shows no size for ${path}`);

    disks.push({ path, free_bytes, total_bytes });
  }
  return knownValue(disks);
}

export const healthOfMetadata = ({ tables_behind_backends = [] }: ClusterSurvey): JudgedCheck[] =>
  judgeHealth('metadata', knownValue(tables_behind_backends));
