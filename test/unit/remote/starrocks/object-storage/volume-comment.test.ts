import { expect, it } from 'vitest';
import {
  commentAfterChange,
  compareWithComment,
} from '#deploy/remote/starrocks/object-storage/volume-comment.ts';

const withKey = (key: string, more = {}) => ({
  properties: { region: 'a' },
  secrets: { key },
  variables: { key: 'S3_KEY' },
  ...more,
});
const after = (...keys: string[]) =>
  keys.reduce((comment, key) => commentAfterChange(comment, withKey(key)), '');
const rotated = after('first', 'second', 'third');

it('replaced bucket keys are outdated, and no reason to change the volume', () => {
  for (const key of ['first', 'second'])
    expect(compareWithComment(rotated, withKey(key))).toEqual({
      is_up_to_date: true,
      keys_of_run: 'outdated',
    });
});

it.each([
  ['unknown keys', withKey('fourth')],
  ['replaced keys that a person wants', withKey('first', { revertsSecrets: true })],
  [
    'replaced keys from a variable that a commit has named',
    withKey('first', { variables: { key: 'OLD_KEY' } }),
  ],
])('%s change the volume', (_, values) => {
  expect(compareWithComment(rotated, values)).toEqual({ is_up_to_date: false, keys_of_run: 'new' });
});

it('a change of the properties keeps the replaced keys, and does not add the current ones', () => {
  const changed = commentAfterChange(rotated, withKey('third', { properties: {} }));
  expect(changed.match(/replaced1\S+/g)).toEqual(rotated.match(/replaced1\S+/g));
});

it('a rotation stores only the salt and hash that the comment had before', () => {
  const before = after('first');
  expect(commentAfterChange(before, withKey('second')).split(':').slice(2)).toEqual(
    before.split(' ').slice(4),
  );
});
