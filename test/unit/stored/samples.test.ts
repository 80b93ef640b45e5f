/** Files as machines have them. Never edit a sample: a new format gets a new one. */
import { describe, expect, it } from 'vitest';
import { newestRestoreRecord } from '#deploy/features/backup/decide/restore-record.ts';
import { parseFeData } from '#deploy/remote/machine/disks/stored-data.ts';
import { parseOpenRuns } from '#deploy/remote/machine/records/open-runs.ts';
import { NodeSecrets } from '#deploy/remote/machine/settings/node-secrets.ts';
import type { ClusterMachines } from '#deploy/run/machines/cluster-machines.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { readApprovalRecord } from '#deploy/run/windows/window-record.ts';
import { cluster } from '../planner/plan/worlds.ts';

const desired = cluster([{}, {}, {}]);

describe('format 1 still opens:', () => {
  it.each([
    ['as it was first written', ''],
    ['with the definitions that could not lead', ',"digests_unable_to_lead":["d2"]'],
  ])('the list of open runs, %s', (_, laterField) => {
    const text = `{"format":1,"cluster":"analytics","generation":3,"revision":2,"runs":[{
      "mode":"deploy","run":"r1","actor":"ann","commit":"c1","started":"2026-12-24T01:00:00.000Z",
      "updated":"2026-12-24T01:02:00.000Z","cluster_json":"j1","scope":{},
      "goal":{"kind":"upgrade","release":"4.1.8"},"planned_hosts":["10.0.0.1","10.0.0.2"],
      "changed_hosts":["10.0.0.1"],"has_changed_cluster":true,
      "position":{"noun":"node","first":1,"last":1,"total":4},"last_steps":["restart a BE"],
      "stopped_nodes":{"10.0.0.1/starrocks-be":"2026-12-01T00:00:00Z"},"joining_nodes":[]${laterField}}]}`;

    expect(parseOpenRuns(text)).toEqual({ open_runs: JSON.parse(text) });
  });

  it('the steps that wait for the restart window, in the record of their run', async () => {
    const text = `{"format":1,"cluster":"analytics","mode":"deploy","outcome":"differs",
      "started":"2026-12-24T10:00:00.000Z","ended":"2026-12-24T10:00:09.000Z","run":"r1","actor":"ann",
      "repository":"acme/cluster","commit":"c1","why":null,"plan_digest":"p1","steps":[],
      "waiting_steps":{"format":1,"opens":"2026-12-25T01:00:00.000Z","closes":"2026-12-25T03:00:00.000Z",
        "approval":{"format":1,"tree":"t1","digest":"p1","steps":[
          {"host":"10.0.0.1","service":"starrocks-be","action":"restart","digest":"d1","outage":null}]}}}`;
    const stdout = `\nstarrocks-ha history\n${Buffer.from(text).toString('base64')}\nend\n`;
    const machines = { unreached: new Map(), connections: { exec: async () => ({ stdout }) } };

    const record = await readApprovalRecord(
      { desired: { cluster: desired } } as RunOptions,
      machines as unknown as ClusterMachines,
    );
    expect(record).toMatchObject(JSON.parse(text));
  });

  it('the record of restores', () => {
    const text = `{"format":1,"cluster_id":"17","revision":4,"restores":[{"what":"sales.orders",
      "into":"sales","backup":"20261224T010000Z","started":"2026-12-24T09:00:00.000Z","isCopy":true,
      "earlierJob":"","todo":["definitions"],"digests":{"orders_restored":"d1"},"isVerified":true}]}`;

    expect(newestRestoreRecord([text], '17')).toEqual(JSON.parse(text));
  });

  it('the replaced values of a secret', () => {
    const node = '10.0.0.1/starrocks-fe';
    const file = new Map([
      ['PWD', 'second'],
      ['STARROCKS_HA_REPLACED_1', 'LDAP:0123456789abcdef01234567:fb3f986326949dc18eb9f06b96e58852'],
    ]);
    const hosts = desired.hosts.map(host => ({
      ...host,
      fe: host.fe && { ...host.fe, secrets: { PWD: 'LDAP' } },
    }));

    const outdatedAt = (value: string): readonly string[] => {
      const secrets = new NodeSecrets(hosts, { LDAP: value }, 'keep newer');
      secrets.addFiles(new Map([[node, file]]));
      return secrets.changesAtStartOf(new Set([node])).outdated;
    };
    expect([outdatedAt('first'), outdatedAt('third')]).toEqual([['LDAP'], []]);
  });

  /** Reads a file of an FE from the lines that observe.sh prints for it. */
  const observed = (file: string, text: string) =>
    parseFeData(`record ${file}\n${text.replaceAll(/^/gm, `record ${file} `)}`, 0);

  it('the image guard', () => {
    const { state } = observed('image-guard', 'format 1\nown true\nwriter 4.1.8');
    expect(state.image_guard).toEqual({ own_setting: true, newer_writer: '4.1.8' });
  });

  it('the newest release that the cluster has run', () => {
    const { newest_release_run } = observed('starrocks-ha.release', 'format 1\nnewest 4.1.8');
    expect(newest_release_run).toBe('4.1.8');
  });

  it('the canary', () => {
    const canaryIn = (text: string) => observed('canary', text).state.canary;
    const canary = { version: '4.1.9', hosts: ['10.0.0.3'] };

    expect(canaryIn('format 1\nrelease 4.1.9\nhost 10.0.0.3')).toEqual(canary);
    expect(canaryIn('format 1\nrelease 4.1.9\nhost 10.0.0.3\nworse It crashed.')).toEqual({
      ...canary,
      was_worse: ['It crashed.'],
    });
  });
});
