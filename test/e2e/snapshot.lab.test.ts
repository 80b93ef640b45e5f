import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { becomes, codesOf, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { commandIn, HOME, RECOVERY_DEFAULTS, repairIn } from './recovery-commands.ts';

describeInLab(
  'the machine of the only FE comes back from a snapshot, and its BE has newer writes',
  () => {
    let cluster: LabCluster;

    inOwnLab({ machines: 2, version: storyRelease() }, made => {
      cluster = made;
      cluster.declare({
        defaults: RECOVERY_DEFAULTS,
        host: (_, index) => (index === 0 ? { be: 'none' } : { fe: 'none' }),
        more: { default_replication_num: 1 },
      });
    });

    async function furtherWrites(): Promise<void> {
      const client = await cluster.client();
      const wanted = client.written + 3;
      await becomes(async () => client.written >= wanted, true);
    }

    it('`status` fails with the cause, and its advice brings those writes back', async () => {
      const frontend = cluster.host(0);
      await cluster.deploy();
      const client = await cluster.client();
      await furtherWrites();
      await client.end();
      await must(
        frontend,
        `docker pause starrocks-fe && cp -a ${HOME} ${HOME}.snapshot && docker unpause starrocks-fe`,
      );
      await client.resume();
      await furtherWrites();
      await client.end();
      await must(
        frontend,
        `docker stop starrocks-fe && rm -r ${HOME} && mv ${HOME}.snapshot ${HOME}`,
      );

      const refused = await repairIn(cluster, 'recover --reason snapshot');
      expect(codesOf(refused)).toEqual(['E_RECOVER']);
      const command = commandIn(refused.problems[0]?.hint);

      // The deploy starts the FE, and sees the trouble only then.
      const started = await cluster.run('deploy');
      const status = await cluster.run('status');
      for (const { outcome, findings } of [started, status])
        expect([outcome, findings.map(({ kind }) => kind)]).toEqual([
          'failed',
          expect.arrayContaining(['older-metadata']),
        ]);
      for (const words of ['deploy', 'restart --reason snapshot'])
        expect(codesOf(await repairIn(cluster, words))).toEqual(['E_OLDER_METADATA']);

      const { hint } = status.findings.find(({ kind }) => kind === 'older-metadata') ?? {};
      expect(hint).toContain(`\`docker stop starrocks-fe\` on ${frontend.address}`);
      expect(hint).toContain(command);
      await must(frontend, 'docker stop starrocks-fe');
      let report = await repairIn(cluster, command);
      // StarRocks creates tables of its own in its first minutes.
      if (codesOf(report).includes('E_RECOVERY_LOSS')) {
        expect(
          report.problems[0]?.detail?.filter(loss => !/_statistics_|unknown table/.test(loss)),
        ).toEqual([]);
        report = await repairIn(cluster, `${command} --accept-loss`);
      }
      expect(problemsOf(report)).toEqual([]);
      await client.resume();
      await furtherWrites();
      await cluster.deploy();
    });

    epilogue(() => cluster);
  },
);
