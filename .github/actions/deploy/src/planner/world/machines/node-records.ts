/**
 * The small files in which a run leaves a fact about a node for later runs, or for the node's start script. The operation
 * `writeRecord`, its simulation, the observation of a machine and the states of the proof all follow from this table.
 * stored/formats.md says how to change a record.
 */

import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { SWITCHES_THAT_CAME_LATER } from '../../../stored/machine-records.ts';
import type { CanaryRecord } from '../canary/canary-types.ts';
import type { LoadLimit } from '../disks/load-limit.ts';
import type { BeData, Drain, FeData, FeState, ImageGuard } from '../disks/node-data.ts';
import {
  type SettingsOverriddenForUpgrade,
  UPGRADE_SETTING_NAMES,
} from '../releases/upgrade-overrides.ts';

/** For each folder that holds records, the part of an `ObservedMachine` that shows them. */
interface DataByPlace {
  /** `state/fe/` */
  readonly 'fe-state': FeState;
  /** `image/` in the FE's metadata. An older copy of the metadata therefore lacks the record. */
  readonly 'fe-metadata': FeData;
  /** The folder of one BE in `state/`. */
  readonly 'be-state': BeData;
}

export type RecordPlace = keyof DataByPlace;

/** A value of undefined removes the field. */
type FieldChanges<Data> = { readonly [Field in keyof Data]?: Data[Field] | undefined };

interface RecordFile {
  /** null if the file does not exist. */
  readonly text: string | null;
  /** The machine's time, in seconds since 1970. */
  readonly nowSeconds: number;
}

interface NodeRecord<Place extends RecordPlace, Value> {
  readonly place: Place;
  readonly file: string;
  /** Completes "in the middle of …". For the record of a BE, the name of its service follows. */
  readonly nameInErrors: string;
  /** Returns the lines of the file. Without a line, the file is deleted. */
  readonly toLines: (value: Value) => readonly string[];
  /** Reads leniently, because another version or a person may have written the file. */
  readonly fromFile: (file: RecordFile) => NoInfer<Value>;
  /** Returns the value as rules see it. For a missing file, it must name every field that the record can set. */
  readonly toFields: (value: NoInfer<Value>) => FieldChanges<DataByPlace[Place]>;
  /** A record is replaced atomically, but a loss of power may undo that unless its file or its whole disk is flushed. */
  readonly flushes?: 'file' | 'disk';
  /** The record may be the first file of its folder. The machine then lists the folder as ours, for `destroy`. */
  readonly mayCreateFolder?: true;
  /** The machine adds its own time to the only line, because the runner's clock may differ. */
  readonly endsWithTime?: true;
  /** A file of the start script in the same folder, which is deleted with the record. */
  readonly companionFile?: string;
  /** Only reports read the record, so the proof takes states that differ in it for the same. */
  readonly isIgnoredByRules?: true;
}

/** Returns its argument. It only lets the type checker infer the place and the value of each record. */
const nodeRecord = <Place extends RecordPlace, Value>(record: NodeRecord<Place, Value>) => record;

/** The cluster's state before a release change has overridden its settings. */
export interface ReleaseChangeRecord {
  readonly switches: SettingsOverriddenForUpgrade | null;
  /** UnhealthyTabletNum before the release change; null if it is unknown. */
  readonly unhealthy_tablets_before: number | null;
  /** The FE must start with the setting that lets it read the journal of a newer leader. */
  readonly reads_newer_journal: boolean;
}

export const NODE_RECORDS = {
  switches: nodeRecord({
    place: 'fe-state',
    file: 'switches',
    nameInErrors: 'saving the tablet balancing settings',
    toLines: ({ switches, unhealthy_tablets_before, reads_newer_journal }: ReleaseChangeRecord) => [
      ...(switches === null ? [] : UPGRADE_SETTING_NAMES.map(key => `${key} ${switches[key]}`)),
      ...(unhealthy_tablets_before === null ? [] : [`unhealthy ${unhealthy_tablets_before}`]),
      ...(reads_newer_journal ? ['reads_newer true'] : []),
    ],
    fromFile: ({ text }) => {
      const [unhealthy] = valuesIn(text, /^unhealthy (\d+)$/gm);
      return {
        switches: parseSwitches(text ?? ''),
        unhealthy_tablets_before: unhealthy === undefined ? null : Number(unhealthy),
        reads_newer_journal: hasLine(text, 'reads_newer true'),
      };
    },
    toFields: ({ switches, unhealthy_tablets_before, reads_newer_journal }) => ({
      settings_before_upgrade: switches,
      unhealthy_tablets_before: unhealthy_tablets_before ?? undefined,
      reads_newer_journal: reads_newer_journal || undefined,
    }),
  }),

  /** Makes the FE start with `checkpoint_only_on_leader`, and saves the cluster's own value. */
  'image-guard': nodeRecord({
    place: 'fe-state',
    file: 'image-guard',
    nameInErrors: 'saving which FE writes metadata images',
    flushes: 'file',
    mayCreateFolder: true,
    companionFile: 'has-written',
    toLines: (guard: ImageGuard | null) => {
      if (guard === null) return [];

      const writer = guard.newer_writer === undefined ? [] : [`writer ${guard.newer_writer}`];
      return ['format 1', `own ${guard.own_setting}`, ...writer];
    },
    fromFile: ({ text }) => {
      // The start script obeys the file whatever it holds, so any file counts.
      if (text === null) return null;

      const newer_writer = releaseAfter('writer', text);
      const own_setting = hasLine(text, 'own true');
      return { own_setting, ...(newer_writer !== null && { newer_writer }) };
    },
    toFields: guard =>
      guard === null
        ? { image_guard: undefined, has_written_under_guard: undefined }
        : { image_guard: guard },
  }),

  /** Makes the FE start with this limit for full disks. */
  'load-limit': nodeRecord({
    place: 'fe-state',
    file: 'load-limit',
    nameInErrors: 'saving the limit for full disks',
    mayCreateFolder: true,
    toLines: (limit: LoadLimit | null) =>
      limit === null ? [] : [`format 1 ${limit.percent} ${limit.reserve_bytes}`],
    fromFile: ({ text }) => {
      const [, percent, reserve] = /^format 1 (\d+) (\d+)$/m.exec(text ?? '') ?? [];
      if (percent === undefined) return null;

      return { percent: Number(percent), reserve_bytes: Number(reserve) };
    },
    toFields: limit => ({ load_limit: limit ?? undefined }),
  }),

  canary: nodeRecord({
    place: 'fe-state',
    file: 'canary',
    nameInErrors: 'saving the canary',
    mayCreateFolder: true,
    toLines: (canary: CanaryRecord | null) => {
      if (canary === null) return [];

      const hosts = canary.hosts.map(address => `host ${address}`);
      const reasons = (canary.was_worse ?? []).map(reason => `worse ${reason}`);
      return ['format 1', `release ${canary.version}`, ...hosts, ...reasons];
    },
    fromFile: ({ text }) => {
      const version = releaseAfter('release', text);
      if (version === null) return null;

      const hosts = valuesIn(text, /^host ([\w.:-]+)$/gm);
      const was_worse = valuesIn(text, /^worse ([ -~]+)$/gm);
      return { version, hosts, ...(was_worse.length > 0 && { was_worse }) };
    },
    toFields: canary => ({ canary: canary ?? undefined }),
  }),

  /** The endpoints of the BEs that a recovery has not compared. */
  uncompared: nodeRecord({
    place: 'fe-state',
    file: 'uncompared',
    nameInErrors: 'saving which BEs were not compared',
    flushes: 'disk',
    toLines: (endpoints: readonly string[]) => endpoints,
    fromFile: ({ text }) => valuesIn(text, /^(\S+)$/gm),
    toFields: endpoints => ({ uncompared_backends: unlessEmpty(endpoints) }),
  }),

  'newest-release': nodeRecord({
    place: 'fe-metadata',
    file: 'starrocks-ha.release',
    nameInErrors: 'saving the newest release that the cluster has run',
    toLines: (release: string | null) =>
      release === null ? [] : ['format 1', `newest ${release}`],
    fromFile: ({ text }) => releaseAfter('newest', text),
    toFields: release => ({ newest_release_run: release ?? undefined }),
  }),

  /** How many tablets the BE held when its drain began, and when that was. */
  draining: nodeRecord({
    place: 'be-state',
    file: 'draining',
    nameInErrors: 'saving the drain of',
    endsWithTime: true,
    isIgnoredByRules: true,
    toLines: (drain: Drain | null) => (drain === null ? [] : [`${drain.initial_tablet_count}`]),
    fromFile: ({ text, nowSeconds }) => {
      const [, tablets, since] = /^(\d+) (\d+)$/.exec(firstLineOf(text)) ?? [];
      if (tablets === undefined) return null;

      const elapsed_seconds = Math.max(0, nowSeconds - Number(since));
      return { initial_tablet_count: Number(tablets), elapsed_seconds };
    },
    toFields: drain => ({ drain: drain ?? undefined }),
  }),

  /** The addresses of the FEs that this tool may have asked to blacklist the BE. */
  blacklisted: nodeRecord({
    place: 'be-state',
    file: 'blacklisted',
    nameInErrors: 'noting the blacklist entries of',
    toLines: (frontends: readonly string[]) =>
      frontends.length === 0 ? [] : [frontends.join(' ')],
    fromFile: ({ text }) => valuesIn(firstLineOf(text), /(\S+)/g),
    toFields: frontends => ({ blacklisted_on_fes: unlessEmpty(frontends) }),
  }),

  /** Makes the BE start without the login of its HTTP port, for the sake of these addresses. */
  readers: nodeRecord({
    place: 'be-state',
    file: 'readers',
    nameInErrors: 'noting who reads the metrics of',
    mayCreateFolder: true,
    toLines: (readers: readonly string[]) =>
      readers.length === 0 ? [] : [`format 1 ${readers.join(' ')}`],
    fromFile: ({ text }) => valuesIn(text, /^format 1 ([\w.: -]+)$/gm)[0]?.split(' ') ?? [],
    toFields: readers => ({ readers_without_login: unlessEmpty(readers) }),
  }),
};

type NodeRecords = typeof NODE_RECORDS;

export type NodeRecordName = keyof NodeRecords;

/** The fields of the operation `writeRecord`. */
export type RecordWrite = {
  [Name in NodeRecordName]: {
    readonly name: Name;
    readonly value: ReturnType<NodeRecords[Name]['fromFile']>;
  } & (NodeRecords[Name]['place'] extends 'be-state' ? { readonly service: ServiceName } : unknown);
}[NodeRecordName];

/** An entry of the table, for code that treats all entries alike. */
type AnyNodeRecord = NodeRecord<RecordPlace, unknown>;

export const nodeRecordNamed = (name: NodeRecordName): AnyNodeRecord =>
  NODE_RECORDS[name] as AnyNodeRecord;

export const nodeRecordsAt = (place: RecordPlace): AnyNodeRecord[] =>
  (Object.values(NODE_RECORDS) as AnyNodeRecord[]).filter(record => record.place === place);

/** Returns the data of a node after this record has been written. */
export const withWrittenRecord = <Data extends object>(
  data: Data,
  { name, value }: RecordWrite,
): Data => withFields(data, nodeRecordNamed(name).toFields(value));

/**
 * Adds the records of one place to the data of a node.
 * @param facts the node's facts from observe.sh: a line `record FILE` for each file, and `record FILE LINE` for each line
 * @param nowSeconds the machine's time
 */
export function withObservedRecords<Place extends RecordPlace>(
  place: Place,
  data: DataByPlace[Place],
  { facts, nowSeconds }: { readonly facts: string; readonly nowSeconds: number },
): DataByPlace[Place] {
  const factLines = facts.split('\n');

  const fieldsOfRecords = nodeRecordsAt(place).map(({ file, fromFile, toFields }) => {
    const prefix = `record ${file} `;
    const lines = factLines.flatMap(line =>
      line.startsWith(prefix) ? line.slice(prefix.length) : [],
    );
    const text = factLines.includes(`record ${file}`) ? lines.join('\n') : null;
    return toFields(fromFile({ text, nowSeconds }));
  });

  return withFields(data, Object.assign({}, ...fieldsOfRecords));
}

/** Returns the fields of a node's data that the records of this place set, and that rules may read. */
export const decisiveRecordFields = <Place extends RecordPlace>(
  place: Place,
): readonly (keyof DataByPlace[Place])[] =>
  nodeRecordsAt(place)
    .filter(({ isIgnoredByRules }) => !isIgnoredByRules)
    .flatMap(({ fromFile, toFields }) =>
      Object.keys(toFields(fromFile({ text: null, nowSeconds: 0 }))),
    ) as (keyof DataByPlace[Place])[];

function withFields<Data extends object>(data: Data, changes: object): Data {
  const fields = Object.entries({ ...data, ...changes });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined)) as Data;
}

/** Returns null unless all settings are there. */
function parseSwitches(text: string): SettingsOverriddenForUpgrade | null {
  const lines = [...text.matchAll(/^([a-z_]+) ([a-z0-9]+)$/gm)].map(
    ([, key, value]) => [key, value] as const,
  );
  const written = new Map([...SWITCHES_THAT_CAME_LATER, ...lines]);

  const settings = UPGRADE_SETTING_NAMES.map(key => [key, written.get(key)] as const);
  return settings.every(([, value]) => value !== undefined)
    ? (Object.fromEntries(settings) as SettingsOverriddenForUpgrade)
    : null;
}

/** Returns the first group of each match. */
const valuesIn = (text: string | null, pattern: RegExp): string[] =>
  [...(text ?? '').matchAll(pattern)].flatMap(([, value]) => value ?? []);

const hasLine = (text: string | null, line: string): boolean =>
  text?.split('\n').includes(line) === true;

const firstLineOf = (text: string | null): string => text?.split('\n', 1)[0] ?? '';

export const RECORDED_RELEASE = String.raw`\d+\.\d+\.\d+(?:-rc\d+)?`;

const releaseAfter = (word: string, text: string | null): string | null =>
  valuesIn(text, new RegExp(`^${word} (${RECORDED_RELEASE})$`, 'gm'))[0] ?? null;

const unlessEmpty = (list: readonly string[]): readonly string[] | undefined =>
  list.length === 0 ? undefined : list;
