import { afterAll, beforeAll, expect, it } from 'vitest';
import { $ } from 'zx';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import { type Lab, startLab } from '../lab/lab.ts';
import { importStarRocks } from '../lab/starrocks-images.ts';
import { codesOf, problemsOf, titlesOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { LabCluster } from './lab-cluster.ts';
import { storyRelease } from './played-releases.ts';
import { HOME, repairIn } from './recovery-commands.ts';

const version = storyRelease();
const NODES = 'starrocks-fe starrocks-be';
const RECOVER = 'recover --yes --reason drill';

describeInLab('a drill on a copy of a cluster that still runs', () => {
  let lab: Lab;
  let real: LabCluster;
  let copy: LabCluster;

  beforeAll(async () => {
    lab = await startLab({ hosts: 2, docker: true });
    await importStarRocks(lab, version);
    real = new LabCluster(lab, { version, hosts: lab.hosts.slice(0, 1) });
    copy = new LabCluster(lab, { version, hosts: lab.hosts.slice(1) });
    real.declare();
    await real.deploy();
    // A snapshot is of one moment.
    await must(real.host(0), `docker pause ${NODES}`);
    await $`cp -a ${real.host(0).root}${HOME} ${copy.host(0).root}/opt/`;
    await must(real.host(0), `docker unpause ${NODES}`);
    await must(copy.host(0), `rm ${HOME}/state/deployed.json`);
    copy.declare();
  });

  afterAll(async () => {
    real?.remove();
    copy?.remove();
    await lab?.stop();
  });

  /** Runs `work`, and expects that the real cluster has kept its nodes and has acknowledged writes meanwhile. */
  async function unnoticed<T>(work: () => Promise<T>): Promise<T> {
    const client = await real.client();
    const [containers, written] = [await real.containers(), client.written];
    const result = await work();
    await real.expectAllRows();
    await expect.poll(() => client.written, { timeout: 30_000 }).toBeGreaterThan(written);
    expect(await real.sql(real.host(0), 'SHOW BACKENDS')).toMatchObject([
      { Alive: 'true', ErrMsg: '' },
    ]);
    expect(await real.containers()).toEqual(containers);
    return result;
  }

  it('is refused before anything starts', async () => {
    const report = await unnoticed(() => repairIn(copy, RECOVER));
    expect([codesOf(report), report.problems[0]?.host, titlesOf(report)]).toEqual([
      ['E_RECOVER'],
      real.host(0).address,
      [],
    ]);
  });

  it('works once the copy is cut off as the manual says', async () => {
    await must(copy.host(0), `ip route add unreachable ${real.host(0).address}`);
    expect(problemsOf(await unnoticed(() => repairIn(copy, RECOVER)))).toEqual([]);
  });

  epilogue(() => real);
});
