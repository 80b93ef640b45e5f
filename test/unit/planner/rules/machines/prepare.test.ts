import { describe, expect, it } from 'vitest';
import {
  becomes,
  cluster,
  deployed,
  stopped,
  story,
  withMachine,
  withoutBackends,
} from '../../plan/worlds.ts';

const HOST = '10.0.0.1';
const alone = (be_conf: string) => cluster([{ be_conf }], { default_replication_num: 1 });

describe('the files are uploaded', () => {
  it('before a stopped node starts whose upload is gone, although no file differs', () => {
    const world = withMachine(deployed(alone('')), HOST, machine => ({
      ...machine,
      staged_digests: [],
    }));
    expect(story(alone(''), world)).toEqual([]);
    expect(story(alone(''), stopped(world, HOST, 'starrocks-be'))).toEqual([
      [`prepare ${HOST}`],
      [`start starrocks-be on ${HOST}`],
    ]);
  });

  it('before a dropped BE is added with new settings, also with one replica', () => {
    const world = withoutBackends(becomes(alone('new'), alone('')), HOST);
    expect(story(alone('new'), world).slice(0, 2)).toEqual([
      [`prepare ${HOST}`],
      [`add starrocks-be on ${HOST}`],
    ]);
  });
});
