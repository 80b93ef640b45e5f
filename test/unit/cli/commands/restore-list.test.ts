import { afterEach, expect, it, vi } from 'vitest';
import { programOf } from '#deploy/cli/command-line.ts';
import { RESTORE_COMMAND } from '#deploy/cli/commands/restore.ts';
import * as userKeys from '#deploy/cli/user-keys.ts';
import * as bucket from '#deploy/features/backup/list-backups.ts';
import { Keyring } from '#deploy/remote/ssh/credentials.ts';

afterEach(() => {
  vi.restoreAllMocks();
});

it('`restore --json` without a table or database lists the backups as JSON', async () => {
  // A process looks for keys only once, and an earlier test file in this one may have found none.
  vi.spyOn(userKeys, 'loadUserSshKeys').mockResolvedValue(new Keyring([]));
  vi.spyOn(bucket, 'listBackups').mockResolvedValue([]);
  const write = vi.spyOn(process.stdout, 'write').mockReturnValue(true);
  await programOf([RESTORE_COMMAND]).parseAsync(['restore', '--json'], { from: 'user' });
  expect(write.mock.calls).toEqual([['[]\n']]);
});
