import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { RECOMMENDED_RELEASE } from '#compiler/releases/release-table.ts';
import schema from '#compiler/schema/keys.json' with { type: 'json' };
import SAMPLE_MACHINES from '#deploy/remote/repository/sample-machines.json' with { type: 'json' };

it('the sample cluster.yaml, the README and the schema all show the recommended StarRocks release', () => {
  const line = `starrocks: { version: ${RECOMMENDED_RELEASE} }`;
  const own = readFileSync('cluster.yaml', 'utf8');
  // A real cluster has the release of its owner's choice.
  if (SAMPLE_MACHINES.every(address => own.includes(address))) expect(own).toContain(line);
  expect(readFileSync('README.md', 'utf8')).toContain(line.replace(' }', ', password: true }'));
  expect(schema.properties.starrocks.properties.version.examples).toEqual([RECOMMENDED_RELEASE]);
});
