import { expect, it } from 'vitest';
import { renderFeConf } from '#compiler/emit/conf.ts';
import { importConf } from '#deploy/features/look/imported-conf.ts';
import { parseCompiledConf } from '#deploy/planner/world/settings/parse-conf.ts';

it.each([
  ['3.5.20', { audit_log_delete_age: '365d' }],
  ['4.1.8', { sys_log_delete_age: '14d' }],
])('the import of our own fe.conf of %s with %j adds no number of audit files', (release, own) => {
  const settings = Object.fromEntries(parseCompiledConf(renderFeConf(own, null, release), {}));
  const node = { kind: 'fe', nodeText: 'the FE', settings, starRocksHome: undefined } as const;
  expect(importConf(node, { release, addNote: () => undefined })).toEqual(own);
});
