/** The kinds of values that options of commands and inputs of the Action take. They use the readers of cluster.yaml. */

import {
  looksLikeMistypedAddress,
  MISTYPED_ADDRESS_HINT,
  shortIpv6,
} from '#compiler/contract/address.ts';
import { parseNetwork } from '#compiler/contract/network.ts';
import { parseIpAddress, parseMachineAddress } from '#compiler/forms/address.ts';
import { parseAsSchemaValue } from '#compiler/forms/clean-value.ts';
import {
  normalizeValueOfKind,
  parseDurationMs,
  trimQuotesAndSeparators,
} from '#compiler/forms/value-kinds.ts';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import { expandAddressRange } from '#compiler/rules/addresses.ts';
import { schemaDefinitions, topLevelSchemas } from '#compiler/schema/cluster-yaml.ts';
import { normalizeToAscii } from '#compiler/source/file-characters.ts';
import { backupNamePrefix } from './backup-reference.ts';
import { DeployError } from './error.ts';
import { splitList } from './split-list.ts';

interface InputKind {
  /** Completes the message "… is not". */
  readonly description: string;
  readonly hint: string;
  /** Returns the clean form of a value, or of one item of a list; undefined if the text is not of this kind. */
  readonly parseValue: (text: string) => string | undefined;
  /** Splits a list. An option of such a kind adds up if it is given twice. */
  readonly splitList?: (text: string) => string[];
  /** An empty value means the same as none. For other kinds it would widen a choice: `--hosts "$HOST"` to all hosts. */
  readonly mayBeEmpty?: true;
  /** The text may be a secret that was typed in the wrong place, so no message repeats it. */
  readonly isPrivate?: true;
}

/** Any text, exactly as it is typed. */
const FREE_TEXT: InputKind = { description: 'a text', hint: '', parseValue: text => text };

/** Splits a list that may be in brackets, as in cluster.yaml and in the outputs of the Action. */
function itemsOf(text: string): string[] {
  const list = normalizeToAscii(text).trim();
  return splitList(list.replace(/^\[([^[\]]*)\]$/, '$1'));
}

/** The most machines in one range. A typo must not name thousands. */
const MAX_RANGE = 1000;

/** Reads `fd00::10-1f`. */
function expandIpv6Range(text: string): string[] | undefined {
  const [, network, from = '', to = ''] =
    /^([\da-f:]+:)([\da-f]{1,4})-([\da-f]{1,4})$/i.exec(text) ?? [];
  const first = Number.parseInt(from, 16);
  const length = Number.parseInt(to, 16) - first + 1;
  const isRange = length > 1 && length <= MAX_RANGE;
  if (!isRange) return undefined;

  return Array.from({ length }, (_, index) => `${network}${(first + index).toString(16)}`);
}

/** Splits a list of machines, and expands ranges as plans print them: `192.168.1.10–12`. */
export const splitMachineList = (text: string): string[] =>
  itemsOf(text).flatMap(item => expandAddressRange(item) ?? expandIpv6Range(item) ?? item);

/** A port after an address may mean one node of several, so it is never dropped. */
const NO_PORTS: ReadonlySet<number> = new Set();

/** Reads a machine of cluster.yaml, or of a cluster made by hand, whose names may be any that Docker gives. */
function readMachine(written: string): string | undefined {
  const text = trimQuotesAndSeparators(written);
  if (text.includes('/')) return undefined;

  return parseMachineAddress(text, NO_PORTS) ?? shortIpv6(text) ?? /^\w[\w.-]*$/.exec(text)?.[0];
}

const TIMEOUTS = topLevelSchemas.timeouts.properties;

function readLimit(text: string): string | undefined {
  const [, name, duration = ''] = /^(\w+) *[=:](.*)$/.exec(text) ?? [];
  const [, limit] = Object.entries(TIMEOUTS).find(([key]) => key === name) ?? [];
  // With 0, a run does not wait for the lock of another run.
  const seconds =
    limit && parseAsSchemaValue(duration, name === 'lock' ? { ...limit, minimum: 0 } : limit);
  return seconds === undefined ? undefined : `${name}=${seconds}`;
}

/** Splits before each word that is no unit of time: `lock=1h 30m` is one limit. */
const limitsOf = (text: string): string[] =>
  normalizeToAscii(text)
    .replace(/^\s*\{(.*)\}\s*$/s, '$1')
    .replaceAll(/["']/g, '')
    .split(/[\s,;]+(?=\w+ *[=:])/)
    .map(limit => trimQuotesAndSeparators(limit))
    .filter(limit => limit !== '');

const KINDS = {
  text: { ...FREE_TEXT, mayBeEmpty: true },
  file: { ...FREE_TEXT, mayBeEmpty: true },
  folder: FREE_TEXT,
  /** A path on the machines. `file` and `folder` are where the program runs. */
  path: FREE_TEXT,
  command: FREE_TEXT,
  pattern: FREE_TEXT,
  /** The name of something that is looked up, such as a service or a user. An unknown one is refused there. */
  name: FREE_TEXT,
  commit: FREE_TEXT,
  digest: { ...FREE_TEXT, mayBeEmpty: true },
  /** The address of a single FE. `parseFeAddress` reads it. */
  address: { ...FREE_TEXT, parseValue: normalizeToAscii },
  /** The machines of a new cluster. They go into cluster.yaml, and the compiler reads them there. */
  machines: {
    description: 'an address or a range',
    hint: MISTYPED_ADDRESS_HINT,
    parseValue: text => (looksLikeMistypedAddress(text) ? parseIpAddress(text) : text),
    splitList: splitMachineList,
  },
  networks: {
    description: 'an IP address or a range',
    hint: 'Write addresses such as 10.0.5.7, or ranges such as 10.0.5.0/24.',
    parseValue: text => (parseNetwork(text)?.isExact ? text : undefined),
    splitList,
  },
  addresses: {
    description: 'the address of a machine',
    hint: 'Write each address as cluster.yaml has it, without a port, and with commas between them.',
    parseValue: readMachine,
    splitList: splitMachineList,
  },
  databases: {
    description: 'the name of a database',
    hint: 'Write whole names with commas between them: no patterns, and no tables.',
    parseValue: text =>
      parseAsSchemaValue(text, topLevelSchemas.backup.properties.databases.items)?.toString(),
    splitList: itemsOf,
  },
  limits: {
    description: 'a valid limit',
    hint: `Write NAME=TIME, for example \`lock=60,fe_ready=15m\`. The limit is one day, and the names are ${Object.keys(TIMEOUTS).join(', ')}.`,
    parseValue: readLimit,
    splitList: limitsOf,
    mayBeEmpty: true,
  },
  backup: {
    description: 'a backup',
    hint: 'Write its name, or its day or time in UTC, as `backup` prints them with `--list`. For the newest, leave it out.',
    parseValue(written) {
      const text = trimQuotesAndSeparators(normalizeToAscii(written));
      if (written.includes('://')) return normalizeValueOfKind('location', written);
      return backupNamePrefix(text) === undefined ? undefined : text;
    },
    mayBeEmpty: true,
  },
  age: {
    description: 'a length of time or a date',
    hint: 'Write a number and its unit, such as `12h` or `2d`, or a date in UTC, such as `2026-12-31`, `2026-12-31T18:00` or `yesterday`.',
    parseValue(written) {
      const text = trimQuotesAndSeparators(normalizeToAscii(written));
      if (startOfDate(text, 0) !== undefined) return text;

      const mayMeanMonths = /[\d ]M\b/.test(text);
      return !mayMeanMonths && (parseDurationMs(text) ?? 0) > 0 ? text : undefined;
    },
  },
  port: {
    description: 'a port',
    hint: 'Write a number from 1 to 65535.',
    parseValue: text => parseAsSchemaValue(text, schemaDefinitions.port)?.toString(),
  },
  release: {
    description: 'a release',
    hint: `Write its three numbers, such as ${RECOMMENDED_RELEASE}.`,
    parseValue: text => normalizeValueOfKind('version', normalizeToAscii(text)),
  },
  variable: {
    description: 'the name of an environment variable',
    hint: 'Write the name without `$`, and never the password itself.',
    parseValue: text => normalizeValueOfKind('variable', text) ?? /^[a-z_]\w*$/i.exec(text)?.[0],
    isPrivate: true,
  },
  count: {
    description: 'a whole number',
    hint: 'Write digits.',
    parseValue: text => normalizeValueOfKind('whole', text, clean => clean !== '-1'),
  },
  truth: {
    description: '`true` or `false`',
    hint: 'Write one of the two.',
    parseValue: text => normalizeValueOfKind('truth', text),
  },
} satisfies Readonly<Record<string, InputKind>>;

const DAY_MS = 86_400_000;
const DATE =
  /^(\d{4}-\d\d-\d\d)(?:[T ](\d\d:\d\d(?::\d\d(?:\.\d+)?)?)(?:Z| UTC|([+-]\d\d:\d\d))?)?$/i;

/** A date without a zone is in UTC, as the times of `history` are. */
function startOfDate(text: string, nowMs: number): number | undefined {
  const daysAgo = ['today', 'yesterday'].indexOf(text.toLowerCase());
  if (daysAgo >= 0) return (Math.floor(nowMs / DAY_MS) - daysAgo) * DAY_MS;

  const [, day, clock = '00:00', zone = 'Z'] = DATE.exec(text) ?? [];
  if (day === undefined) return undefined;
  const startMs = Date.parse(`${day}T${clock}${zone}`);
  // JavaScript takes February 30 for a day in March.
  return !Number.isNaN(startMs) && new Date(day).toISOString().startsWith(day)
    ? startMs
    : undefined;
}

/** Returns the date in `age`, or the time that lies so long before `nowMs`, in milliseconds since 1970; 0 without an age. */
export function startOfAge(age: string | undefined, nowMs: number): number {
  const text = age ?? '';
  const startMs = startOfDate(text, nowMs) ?? nowMs - (parseDurationMs(text) ?? nowMs);
  return Math.max(0, startMs);
}

export type InputKindName = keyof typeof KINDS;

export const isInputKind = (name: string): name is InputKindName => Object.hasOwn(KINDS, name);

/**
 * Returns the clean form of a value. That of a list has commas between its items.
 * @param place names the option or the input in messages, such as `--hosts`
 * @param before the clean form of an earlier value of the same option
 * @throws DeployError E_INPUT if the text is not of this kind, or contradicts `before`
 */
export function readInputValue(
  kindName: InputKindName,
  text: string,
  place: string,
  before?: string,
): string {
  const {
    description,
    hint,
    parseValue,
    splitList: split,
    mayBeEmpty,
    isPrivate,
  }: InputKind = KINDS[kindName];
  const refuse = (why: string, advice: string): never => {
    throw new DeployError({ code: 'E_INPUT', message: `${place}: ${why}.`, hint: advice });
  };

  const items = split?.(text) ?? (text.trim() === '' ? [] : [text]);
  if (items.length === 0 && mayBeEmpty !== true)
    refuse(
      'The value is empty. Check for a variable that is not set',
      'Give it a value, or leave it out.',
    );

  const clean = items.map(
    item =>
      parseValue(item) ??
      refuse(`${isPrivate ? 'The value' : JSON.stringify(item)} is not ${description}`, hint),
  );
  if (split === undefined) {
    const [value = ''] = clean;
    return before === undefined || before === value
      ? value
      : refuse('It is given twice', 'Keep one of the two.');
  }

  const allItems = [...splitList(before ?? ''), ...clean];
  const repeatedLimit = kindName === 'limits' ? limitWithTwoValues(allItems) : undefined;
  if (repeatedLimit !== undefined)
    refuse(`${repeatedLimit} is given twice`, 'Keep one of the two.');
  return [...new Set(allItems)].join();
}

function limitWithTwoValues(limits: readonly string[]): string | undefined {
  const names = [...new Set(limits)].map(limit => limit.replace(/=.*/, ''));
  return names.find((name, index) => names.indexOf(name) < index);
}
