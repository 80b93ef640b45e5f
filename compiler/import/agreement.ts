import type { EnvFile } from './read-env.ts';

/** The value that a file gives to a key. */
export interface EnvClaim {
  readonly file: string;
  readonly key: string;
  readonly value: string;
  /** True if the file lacks the key, so that the default applies. */
  readonly implied?: boolean;
}

/** Returns the values that the files give to any of the keys. A key without a value has its default. */
export const envClaims = (files: readonly EnvFile[], ...keys: readonly string[]): EnvClaim[] =>
  files.flatMap(({ file, values }) =>
    keys.flatMap(key => (values[key] === undefined || values[key] === '' ? [] : [{ file, key, value: values[key] }])),
  );

/**
 * Returns the value that all claims share, or undefined if there are no claims.
 * @param problems gets a sentence with the first two files that disagree, and their values
 */
export function agreedValue(all: readonly EnvClaim[], problems: string[]): string | undefined {
  const [first] = all;
  const other = all.find(({ value }) => value !== first?.value);
  if (first !== undefined && other !== undefined)
    problems.push(`${first.file} and ${other.file} disagree: ${describeClaim(first)}, and ${describeClaim(other)}.`);
  return first?.value;
}

const describeClaim = ({ file, key, value, implied }: EnvClaim): string =>
  `${key} is ${value} in ${file}${implied === true ? ' (the default)' : ''}`;

/** Does the same as `agreedValue` for whole numbers. Any other value is a problem, and the result is undefined. */
export function agreedNumber(all: readonly EnvClaim[], problems: string[]): number | undefined {
  const bad = all.find(({ value }) => !/^[0-9]{1,9}$/.test(value));
  if (bad === undefined) {
    const value = agreedValue(all, problems);
    return value === undefined ? undefined : Number(value);
  }
  problems.push(`${bad.file}: ${bad.key} is "${bad.value}", but should be a number.`);
  return undefined;
}
