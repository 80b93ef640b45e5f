import { expect, it } from 'vitest';
import {
  accountRecordIn,
  ageOfPassword,
} from '#deploy/remote/starrocks/accounts/account-record.ts';

/** Format 1. Never edit this sample. */
const SAMPLE =
  '{"format":1,"salt":"0123456789abcdef01234567","accounts":{"role analyst":[],"user reports@%":["REPORTS_PASSWORD","3c03e225765ea4f5","7e502ce1d6a00048"]}}';

const recordOf = (comment: string) => accountRecordIn([{ name: 'starrocks_ha_accounts', comment }]);

it('a record of format 1 lists its accounts, and tells the latest password from a replaced one', async () => {
  const record = recordOf(SAMPLE);
  const ageOf = (password: string, variable = 'REPORTS_PASSWORD') =>
    ageOfPassword(record, { account: 'user reports@%', variable, password });

  expect(Object.keys(record.accounts)).toEqual(['role analyst', 'user reports@%']);
  expect(
    await Promise.all([ageOf('new'), ageOf('old'), ageOf('other'), ageOf('old', 'OTHER_PASSWORD')]),
  ).toEqual(['latest', 'replaced', 'unknown', 'unknown']);
});

it.each([SAMPLE.replace(':1,', ':2,'), 'a note', '{"format":1,"salt":"","accounts":{"role a":1}}'])(
  'a comment that this version has not written is no empty record: %s',
  comment => expect(() => recordOf(comment)).toThrow('is no record of this version'),
);
