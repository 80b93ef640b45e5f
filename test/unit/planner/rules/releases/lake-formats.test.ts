import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { cluster, deployed, everything, meets } from '../../plan/worlds.ts';

const shared_data = { location: 's3://lake/a', properties: {}, secrets: {} };
const NODE = { be: 0, cn: '' };

function refusals(from: string, to: string, more: Partial<ClusterJson> = {}): string[] {
  const of = (version: string) => cluster([NODE, NODE, NODE], { version, shared_data, ...more });
  const { problems } = makePlan(of(to), meets(of(to), deployed(of(from))), everything);
  return problems.map(({ code, hint }) => `${code} ${hint}`);
}

it.each([
  ['4.1.8', '4.1.10', /Write `lake_enable_txn_vlog_group: false` under `be_conf` in the same/],
  ['4.0.18', '4.1.8', /Write `lake_enable_pk_preserve_txn_delete_order: false` under/],
  ['4.1.4', '4.2.2', /`lake_enable_batch_publish_multi_table: false` under `fe_conf`/],
  ['4.1.10', '4.1.8', /first deploy `lake_enable_txn_vlog_group: false`/],
  ['4.1.10', '4.2.0', /Choose a release that has `lake_enable_txn_vlog_group`/],
])('on object storage, %s does not change to %s with the default formats', (from, to, hint) => {
  expect(refusals(from, to)).toEqual([expect.stringMatching(hint)]);
});

it.each([
  ['4.1.8', '4.1.9'],
  ['4.1.9', '4.1.10'],
  ['4.1.10', '4.2.2'],
])('on object storage, %s changes to %s, because both read the same formats', (from, to) => {
  expect(refusals(from, to)).toEqual([]);
});

it('changes the release once cluster.yaml has the advised line', () => {
  const text = `cluster: lake
starrocks: { version: 4.1.10 }
master_host: 10.0.0.1
shared_data:
  location: s3://lake/a
  properties: { aws.s3.region: eu-west-1 }
  secrets: { aws.s3.access_key: S3_ID, aws.s3.secret_key: S3_KEY }
defaults: { be_conf: { lake_enable_txn_vlog_group: false } }
hosts: [10.0.0.1]
`;
  const { clusterJson } = compile({ file: 'cluster.yaml', text, previous: null });
  const lake_formats_off = clusterJson?.lake_formats_off ?? [];
  expect(refusals('4.1.8', '4.1.10', { lake_formats_off })).toEqual([]);
});

it('leaves a cluster with local disks alone', () => {
  const of = (version: string) => cluster([{}, {}, {}], { version });
  const world = meets(of('4.1.10'), deployed(of('4.1.8')));
  expect(makePlan(of('4.1.10'), world, everything).problems).toEqual([]);
});
