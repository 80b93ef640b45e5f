import { expect, it } from 'vitest';
import { Compiled } from '../../planner/world/compiled.ts';

it('`skip_metadata_image` acts only for the release that it names, and changes no machine', () => {
  const compiled = (more: string, version: string) =>
    new Compiled(more, { version }).desired.cluster;
  const key = 'skip_metadata_image: 4.1.7\n';

  expect(compiled(key, '4.1.7')).toEqual({ ...compiled('', '4.1.7'), skip_metadata_image: true });
  expect(compiled(key, '4.1.8')).toEqual(compiled('', '4.1.8'));
});
