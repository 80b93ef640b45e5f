import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { confsOf, madeByHand } from './adoption.ts';
import { titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import type { LabCluster } from './lab-cluster.ts';

const ADVISED_RESTART = '`npm run repair -- restart --reason adopted`';

describeInLab(
  'a machine whose hand-made containers mount files at the paths that a deploy uses',
  () => {
    let cluster: LabCluster;
    let clusterYaml: string;
    let before: { readonly containers: string[]; readonly confs: string[] };

    const now = async () => ({
      containers: await cluster.containers(),
      confs: await confsOf(cluster.host(0)),
    });

    madeByHand(['script'], made => ({ cluster, clusterYaml } = made));

    it('is adopted without a restart, keeps these files, and matches cluster.yaml once its folders are closed', async () => {
      before = await now();
      const report = await cluster.run('adopt', { reason: 'from hand to git' });
      expect([report.problems, report.outcome]).toEqual([[], 'changed']);
      expect(report.advice.join()).toContain(ADVISED_RESTART);
      expect(titlesOf(await cluster.deploy())).toEqual([
        `close the data folders on ${cluster.host(0).address} to other accounts`,
      ]);
      expect((await cluster.run('plan')).outcome).toBe('converged');
      expect(await now()).toEqual(before);
    });

    it('also keeps them when a deploy changes a setting live', async () => {
      const file = parse(clusterYaml);
      const fe_conf = { ...file.defaults?.fe_conf, qe_slow_log_ms: 777 };
      cluster.project.compile(stringify({ ...file, defaults: { ...file.defaults, fe_conf } }));
      cluster.project.commit('log fewer queries');
      expect(titlesOf(await cluster.deploy())).toContain(
        `change settings of starrocks-fe on ${cluster.host(0).address} live`,
      );
      expect((await cluster.run('plan')).outcome).toBe('converged');
      expect(await now()).toEqual(before);
    });

    epilogue(() => cluster);

    it('gets containers of ours from the restart that `status` advises', async () => {
      expect((await cluster.run('status')).advice.join()).toContain(ADVISED_RESTART);
      const file = parse(readFileSync(join(cluster.project.folder, 'cluster.yaml'), 'utf8'));
      cluster.project.compile(stringify({ ...file, allow_outage: true }));
      cluster.project.commit('the only machine may restart');
      const report = await cluster.run('restart', { reason: 'adopted' });
      expect([report.problems, report.outcome]).toEqual([[], 'changed']);
      const ours = await cluster
        .host(0)
        .run('docker ps --filter label=starrocks-ha.cluster --format {{.Names}}');
      expect(ours.stdout.trim().split('\n').sort()).toEqual(['starrocks-be', 'starrocks-fe']);
      const { outcome, advice } = await cluster.run('status');
      expect([outcome, advice.filter(one => one.includes('adopted'))]).toEqual(['converged', []]);
    });
  },
);
