/*
 * Two readers take `TZ`: Java in an FE, and the C library in a BE. Neither complains about a name that it does not know, and
 * the C library then uses UTC. It also counts offsets to the west, so `GMT+8` is UTC+8 in an FE and UTC-8 in a BE.
 */
import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import zones from '../releases/time-zones.json' with { type: 'json' };
import { type ConfLine, type ConfLines, confValueText } from '../schema/settings.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

const ZONE_NAMES: ReadonlySet<string> = new Set(zones.names);

/** Zones without summer time, by their offset from UTC. */
const ZONES_BY_OFFSET: Readonly<Record<string, string>> = {
  '-11': 'Pacific/Pago_Pago',
  '-10': 'Pacific/Honolulu',
  '-9': 'Pacific/Gambier',
  '-8': 'Pacific/Pitcairn',
  '-7': 'America/Phoenix',
  '-6': 'America/Costa_Rica',
  '-5': 'America/Panama',
  '-4': 'America/Puerto_Rico',
  '-3': 'America/Sao_Paulo',
  '-2': 'America/Noronha',
  '-1': 'Atlantic/Cape_Verde',
  '+1': 'Africa/Lagos',
  '+2': 'Africa/Johannesburg',
  '+3': 'Europe/Moscow',
  '+4': 'Asia/Dubai',
  '+5': 'Asia/Karachi',
  '+5:30': 'Asia/Kolkata',
  '+6': 'Asia/Dhaka',
  '+7': 'Asia/Bangkok',
  '+8': 'Asia/Shanghai',
  '+9': 'Asia/Tokyo',
  '+10': 'Australia/Brisbane',
  '+11': 'Pacific/Noumea',
  '+12': 'Pacific/Tarawa',
  '+13': 'Pacific/Tongatapu',
};

/** The places and abbreviations that people write in place of a zone. */
const OTHER_NAMES_BY_ZONE: Readonly<Record<string, string>> = {
  'Asia/Shanghai': 'beijing peking shenzhen guangzhou hangzhou chengdu china cst',
  'Asia/Kolkata': 'delhi new_delhi mumbai bangalore india ist',
  'Asia/Tokyo': 'osaka jst',
  'Asia/Seoul': 'korea kst',
  'Asia/Ho_Chi_Minh': 'hanoi',
  'America/Los_Angeles': 'san_francisco seattle pst pdt',
  'America/New_York': 'edt',
  'Europe/Berlin': 'cest',
  UTC: 'z',
};

const ANY_ZONE_HINT =
  'Write the name of a zone, such as `Asia/Shanghai`: `timedatectl list-timezones` lists them.';

/** Refuses a `TZ` that does not exist or misleads, and warns of one that disagrees with the variable `time_zone`. */
export function checkTimeZones(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const sqlZone = lineNamed('time_zone', draft.variables);

  return checkEachHost(draft, ({ fe_env, be_env }) =>
    [fe_env, be_env].flatMap((variables): ClusterYamlFinding[] => {
      const line = lineNamed('TZ', variables);
      if (line === undefined) return [];

      const problem = whyZoneIsRefused(confValueText(line.value));
      if (problem !== undefined) return [{ code: 'E_TIME_ZONE', at: line.value.at, ...problem }];
      return sqlZone === undefined ? [] : warnOfOtherSqlZone(line, sqlZone);
    }),
  );
}

/** The schema reports a line without a plain value. */
const lineNamed = (wanted: string, lines: ConfLines): ConfLine | undefined =>
  lines.find(
    ({ name, value }) => name === wanted && value.kind === 'scalar' && value.value !== null,
  );

/** Matches an offset, with the letters before it: `+08:00`, `UTC+8`, `Etc/GMT-8`, `CST-8`. */
const OFFSET = /^(Etc\/GMT|[A-Z]{3,5})? ?([+-]?)0?(\d\d?)(?::?(00|15|30|45))?$/i;

function whyZoneIsRefused(written: string): MessageAndHint | undefined {
  const zone = written.replace(/^:/, '');
  // An empty value means UTC, and a path names a file of the container.
  if (zone === '' || zone.startsWith('/')) return undefined;

  const [, letters, sign = '', hours, minutes = '00'] = OFFSET.exec(zone) ?? [];
  if (hours !== undefined)
    return whyOffsetIsRefused(
      zone,
      letters,
      sign,
      minutes === '00' ? hours : `${hours}:${minutes}`,
    );
  if (isZoneName(zone)) return undefined;

  const meant = zoneMeantBy(zone);
  return {
    message: `No time zone is called \`${zone.slice(0, 60)}\`, so nodes would run in another zone, such as UTC.`,
    hint: meant === undefined ? ANY_ZONE_HINT : `Write \`${meant}\`.`,
  };
}

/** @param size hours, and minutes if there are any: `8` or `5:30` */
function whyOffsetIsRefused(zone: string, letters: string | undefined, sign: string, size: string) {
  if (size === '0')
    return letters === undefined
      ? { message: `\`${zone}\` is no time zone.`, hint: 'Write `UTC`.' }
      : undefined;

  // In `CST-8` and `EST5`, the letters say where the zone is, and both readers agree.
  const seemsLikeOffsetOfUtc = letters === undefined || /GMT|UTC/i.test(letters);
  if (!seemsLikeOffsetOfUtc && sign !== '+') return undefined;

  const [seeming, opposite] = sign === '-' ? [`-${size}`, `+${size}`] : [`+${size}`, `-${size}`];
  const [meant, actual] = [ZONES_BY_OFFSET[seeming], ZONES_BY_OFFSET[opposite]];
  const alternative =
    letters === undefined || actual === undefined
      ? ''
      : ` For UTC${opposite}, write \`${actual}\`.`;
  return {
    message:
      letters === undefined
        ? `\`TZ\` takes no offset such as \`${zone}\`, so nodes would run in UTC.`
        : `\`${zone}\` looks like UTC${seeming}, but in \`TZ\` it means UTC${opposite}.`,
    hint: `${meant === undefined ? ANY_ZONE_HINT : `Write \`${meant}\`.`}${alternative}`,
  };
}

/** Whether the compiler refuses this value of `TZ`. */
export const isRefusedZone = (zone: string): boolean => whyZoneIsRefused(zone) !== undefined;

/** Java calls a zone that it knows only by its offset `GMT+08:00`, which means the opposite in `TZ`. `Etc/GMT-8` is that zone too. */
export function zoneNameOfJavaZone(zone: string): string {
  const [, westSign, size] = /^Etc\/GMT([+-])(\d\d?)$/.exec(zone) ?? [];
  if (size !== undefined) return ZONES_BY_OFFSET[`${westSign === '-' ? '+' : '-'}${size}`] ?? zone;

  const [, sign, hours, minutes] = /^GMT([+-])0?(\d\d?):(\d\d)$/.exec(zone) ?? [];
  return ZONES_BY_OFFSET[`${sign}${hours}${minutes === '00' ? '' : `:${minutes}`}`] ?? zone;
}

/** Node knows the zones that are newer than our list. It ignores capitals, so only its own spelling counts. */
const isZoneName = (name: string): boolean =>
  ZONE_NAMES.has(name) ||
  (name.includes('/') && clockOf(name)?.resolvedOptions().timeZone === name);

function clockOf(timeZone: string): Intl.DateTimeFormat | undefined {
  try {
    return new Intl.DateTimeFormat('en', { timeZone, timeZoneName: 'longOffset' });
  } catch {
    return undefined;
  }
}

const placeOf = (zone: string): string =>
  zone.replace(/.*\//, '').toLowerCase().replaceAll(' ', '_');

function zoneMeantBy(written: string): string | undefined {
  const place = placeOf(written);
  return (
    zones.names.find(name => name.toLowerCase() === written.toLowerCase()) ??
    Object.entries(OTHER_NAMES_BY_ZONE).find(([, others]) =>
      others.split(' ').includes(place),
    )?.[0] ??
    zones.names.find(name => placeOf(name) === place) ??
    (written.includes('/') ? nearestMatch(written, zones.names, 2) : undefined)
  );
}

/** 15 January and 15 July 2025, in milliseconds since 1970. They are fixed, because a compile does not read the clock. */
const SAMPLE_DAYS = [1_736_899_200_000, 1_752_537_600_000];

/** Returns the offsets of a zone on `SAMPLE_DAYS`, such as `+01:00 +02:00`; undefined if the zone is unknown. */
function offsetsOf(zone: string): string | undefined {
  const clock = clockOf(zone);
  if (clock === undefined) return undefined;
  return SAMPLE_DAYS.map(day => /GMT([+-][\d:]+)/.exec(clock.format(day))?.[1] ?? '+00:00').join(
    ' ',
  );
}

const fixedOffsets = (sign: string, hours: string, minutes = '00'): string =>
  SAMPLE_DAYS.map(
    () => `${Number(hours + minutes) === 0 ? '+' : sign}${hours.padStart(2, '0')}:${minutes}`,
  ).join(' ');

function offsetsOfTz(zone: string): string | undefined {
  const [, , sign, hours, minutes] = OFFSET.exec(zone) ?? [];
  return hours === undefined
    ? offsetsOf(zone || 'UTC')
    : fixedOffsets(sign === '-' ? '+' : '-', hours, minutes);
}

/** StarRocks counts offsets to the east, and takes `CST` for China (TimeUtils.java). */
function offsetsOfSqlZone(zone: string): string | undefined {
  const [, , sign, hours, minutes] = OFFSET.exec(zone) ?? [];
  if (hours !== undefined && !zone.includes('/')) return fixedOffsets(sign || '+', hours, minutes);
  return offsetsOf(zone === 'CST' ? 'Asia/Shanghai' : zone);
}

function warnOfOtherSqlZone(tzLine: ConfLine, sqlLine: ConfLine): ClusterYamlFinding[] {
  const [tz, sqlZone] = [confValueText(tzLine.value), confValueText(sqlLine.value)];
  const [ofNodes, ofQueries] = [offsetsOfTz(tz.replace(/^:/, '')), offsetsOfSqlZone(sqlZone)];
  if (ofNodes === undefined || ofQueries === undefined || ofNodes === ofQueries) return [];

  const isValidAsTz = whyZoneIsRefused(sqlZone) === undefined;
  return [
    {
      code: 'W_TIME_ZONE',
      at: tzLine.value.at,
      message: `\`TZ\` is ${tz || 'UTC'}, but \`time_zone\` is ${sqlZone}. Logs, the schedules of tasks and the expiry of partitions then follow another clock than \`now()\`.`,
      hint: isValidAsTz
        ? `Write \`${sqlZone}\`. Or give \`time_zone\` the zone of \`TZ\`.`
        : 'Give both the same zone.',
      related: [{ at: sqlLine.value.at, message: 'the zone of queries' }],
    },
  ];
}
