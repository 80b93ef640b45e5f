import { ImportError } from './server.ts';

const MAX_RANGE_MACHINES = 10_000;
const LETTERS = 'abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ';
const range = /\[(?:(\d*):(\d+)|([a-z]):([a-z]))(?::([1-9]\d*))?\]/i;

/**
 * Returns the machines of a pattern in an inventory of Ansible: `db[1:3]`, `db[01:10:2]`, `db-[a:c]`, or a single name.
 * @throws Unclear if a range is empty or too large
 */
export function expandHostPattern(pattern: string): string[] {
  const [whole, from = '', to, a = '', z = '', step = '1'] = range.exec(pattern) ?? [];
  if (whole === undefined) return [pattern];
  if (/^0./.test(from) && from.length !== to?.length)
    throw new ImportError(`Both numbers of the range ${pattern} need the same number of digits.`);
  const [first, last] = to === undefined ? [LETTERS.indexOf(a), LETTERS.indexOf(z)] : [Number(from), Number(to)];
  const count = Math.floor((last - first) / Number(step)) + 1;
  const written = (number: number): string =>
    to === undefined ? LETTERS.charAt(number) : String(number).padStart(from.length, '0');
  const all: string[] = [];
  for (let index = 0; index < count && all.length <= MAX_RANGE_MACHINES; index += 1)
    all.push(...expandHostPattern(pattern.replace(whole, written(first + index * Number(step)))));
  if (all.length === 0 || all.length > MAX_RANGE_MACHINES)
    throw new ImportError(`The range ${pattern} must have 1 to ${MAX_RANGE_MACHINES} machines.`);
  return all;
}
