import { describe, expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { sides } from './sides.ts';

const lake = ({
  endpoint = 'http://minio:9000',
  version = '4.0.18',
  hosts = 3,
  more = '',
} = {}): string => `cluster: lake
starrocks: { version: ${version} }
master_host: 10.0.0.1
hosts: [${Array.from({ length: hosts }, (_, at) => `{ address: 10.0.0.${at + 1}${at < 3 ? '' : ', fe: none'} }`).join(', ')}]
shared_data:
  location: s3://lake/data
  properties: { aws.s3.region: us-east-1, aws.s3.endpoint: "${endpoint}"${more} }
  secrets: { aws.s3.access_key: S3_ID, aws.s3.secret_key: S3_KEY }
`;

const reviewOf = (head: string, base = lake()) => reviewChange(sides(base, head));
const textOf = (head: string, base = lake()): string =>
  planComment(reviewOf(head, base), { commit: '', baseCommit: '' });

describe('the review of a cluster on object storage', () => {
  it('names both endpoints, and warns that a deploy copies no object', () => {
    const moved = lake({ endpoint: 'https://ceph.example.com' });
    expect(reviewOf(moved).headline).toContain(
      'endpoint http://minio:9000 → https://ceph.example.com',
    );
    expect(textOf(moved)).toContain('copies no object');
  });

  it('says nothing of the endpoint if another property changes', () =>
    expect(textOf(lake({ more: ', aws.s3.enable_path_style_access: true' }))).not.toMatch(
      /→ http|copies no object/,
    ));

  it('advises a copy instead of a backup before a new series, and neither before a patch', () => {
    const text = textOf(
      `${lake({ version: '4.1.8' })}defaults: { be_conf: { lake_enable_pk_preserve_txn_delete_order: false } }\n`,
    );
    expect([text.includes('copy the snapshot and the data'), text.includes('back up')]).toEqual([
      true,
      false,
    ]);
    expect(textOf(lake(), lake({ version: '4.0.17' }))).not.toContain('copy the snapshot');
  });

  it.each([
    ['an upgrade', lake({ version: '4.1.8' }), lake()],
    ['new machines', lake({ hosts: 5 }), lake()],
    ['machines that leave', lake(), lake({ hosts: 5 })],
  ])('calls no compute node a BE in %s', (_what, head, base) =>
    expect(textOf(head, base).match(/.*\b(?:BEs?|backends?|replicas?)\b.*/g)).toBeNull(),
  );
});
