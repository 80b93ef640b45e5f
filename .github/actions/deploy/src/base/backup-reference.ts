/** Matches a day, with or without a time, as `backup --list` prints it or as ISO 8601 does. */
const MOMENT = /^(\d{4})-?(\d\d)-?(\d\d)(?:[ T]+(\d\d):?(\d\d)(?::?(\d\d))?)?(?: *(?:UTC|Z))?$/i;

/**
 * Reads how a person names a backup: by its name, its day or its minute in UTC, or by its whole line of `backup --list`.
 * @returns the text with which the names of such backups begin; undefined for any other text
 */
export function backupNamePrefix(text: string): string | undefined {
  const [, listedName] = /^(?:[\d: -]+UTC +)?(\d{8}T\d{6}Z)(?: +\d.*)?$/.exec(text) ?? [];
  const [, year, month, day, hour, minute, second = ''] = MOMENT.exec(listedName ?? text) ?? [];
  if (year === undefined) return undefined;

  const time = hour === undefined ? '' : `${hour}${minute}${second}`;
  return `${year}${month}${day}T${time}`;
}
