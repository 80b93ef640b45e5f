import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { stringify } from 'yaml';
import { compile } from '#compiler/compile.ts';
import { withoutEmptyValues } from '#compiler/import/mapping.ts';
import { moveSharedSettingsToDefaults } from '#compiler/import/write.ts';

/** Mostly the first value, so that machines often share it. */
const mostly = (usual: unknown, other: unknown) =>
  fc.constantFrom(usual, usual, usual, usual, other, undefined);

const ofFe = fc.record({
  fe: fc.constantFrom(undefined, 'observer'),
  fe_conf: mostly({ qe_slow_log_ms: 1, qe_max_connection: 2000 }, { qe_slow_log_ms: 1 }),
  resources: mostly({ fe_heap: '6G' }, { fe_heap: '5G' }),
});
const ofBe = fc.record({
  be: mostly({ mem_limit: '50%' }, { count: 2 }),
  be_conf: mostly({ max_compaction_concurrency: 2 }, { max_compaction_concurrency: 3 }),
  ports: mostly({ be_port: 19060 }, { be_port: 19060, brpc_port: 18060 }),
});
const ofAll = fc.record({ ssh: mostly({ port: 2222 }, { user: 'sr', sudo: true }) });

const withoutFe = fc.constant({ fe: 'none' });
const first = fc
  .tuple(ofFe, ofBe, ofAll)
  .map(parts => Object.assign({}, ...parts, { fe: undefined }));
const further = fc
  .oneof(
    fc.tuple(fc.oneof(ofFe, withoutFe), ofBe, ofAll),
    fc.tuple(fc.oneof(ofFe, withoutFe), fc.constant({ be: 'none', cn: true }), ofAll),
  )
  .map(parts => Object.assign({}, ...parts));

function hostsOf(keys: object) {
  const head = {
    cluster: 'c',
    starrocks: { version: '4.1.8' },
    master_host: '10.0.0.1',
    default_replication_num: 1,
  };
  const text = stringify(withoutEmptyValues({ ...head, ...keys }), {
    aliasDuplicateObjects: false,
  });
  const { clusterJson, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  expect(diagnostics.filter(({ severity }) => severity === 'error')).toEqual([]);
  // They have the digest of each of their files.
  return clusterJson?.hosts;
}

it('moving settings that hosts share into `defaults` compiles to the same hosts', async () => {
  await fc.assert(
    fc.property(first, fc.array(further, { maxLength: 3 }), (founder, others) => {
      const hosts = [founder, ...others].map((keys, at) =>
        withoutEmptyValues({ address: `10.0.0.${at + 1}`, ...keys }),
      );
      expect(hostsOf(moveSharedSettingsToDefaults(hosts))).toEqual(hostsOf({ hosts }));
    }),
    { numRuns: 50 },
  );
});
