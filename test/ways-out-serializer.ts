import { expect } from 'vitest';

const isRemedy = (value: unknown): boolean =>
  typeof value === 'object' &&
  value !== null &&
  ['run', 'edit', 'fix', 'wait'].some(kind => kind in value);

const inWords = (remedy: object): string =>
  JSON.stringify(remedy).slice(1, -1).replaceAll('"', '').replaceAll(',', ' ');

// A snapshot has the ways out of a problem on one line.
expect.addSnapshotSerializer({
  test: value => Array.isArray(value) && Array.isArray(value[0]) && isRemedy(value[0][0]),
  serialize: (ways: object[][]) =>
    ways.map(remedies => remedies.map(inWords).join(', then ')).join(' | '),
});
