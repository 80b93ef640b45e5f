import { expect, it } from 'vitest';
import { readTabletCloneError } from '#deploy/remote/starrocks/replicas/table-replicas.ts';

it("returns the most frequent error message of the tablet scheduler's pending tablets", async () => {
  const says = (...messages: string[]) =>
    readTabletCloneError({ query: async () => messages.map(ErrMsg => ({ ErrMsg })), close() {} });
  const delay = 'consecutive full clone needs to delay';
  expect([await says('', '', ''), await says('', '', '', 'other', delay, delay)]).toEqual([
    null,
    delay,
  ]);
});
