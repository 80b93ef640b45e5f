import { expect, it } from 'vitest';
import { describeInLab } from '../lab/describe-in-lab.ts';
import { must } from '../lab/hardship.ts';
import type { LabHost } from '../lab/lab.ts';
import { NODE_PROCESS } from '../lab/official-images.ts';
import { becomes, column, problemsOf } from './cluster.ts';
import { epilogue } from './epilogue.ts';
import { inOwnLab, type LabCluster } from './lab-cluster.ts';
import { storyReleases } from './played-releases.ts';
import { releaseOf } from './release.ts';

const [older, newer] = storyReleases();
const NODES = ['starrocks-be', 'starrocks-fe'];
const SECRETS = { LAKE_KEY: 'KEY_OF_LAKE', VAULT_KEY: 'KEY_OF_VAULT' };

/** The second machine has an observer, so the cluster keeps its leader without that machine's nodes. */
describeInLab(
  'nodes with secrets lose their containers while an upgrade waits for the end of a freeze',
  () => {
    let cluster: LabCluster;
    let second: LabHost;

    const declare = (
      version: string,
      secrets: object = SECRETS,
      window: object = { restart_window: 'never' },
    ): void =>
      cluster.declare({
        version,
        host: (_, index) => (index === 0 ? {} : { fe: 'observer' }),
        defaults: { fe_secrets: secrets, be_secrets: secrets },
        more: { allow_outage: true, ...window },
      });

    inOwnLab({ machines: 2, version: older, next: newer }, async made => {
      cluster = made;
      second = cluster.host(1);
      cluster.project.env = { KEY_OF_LAKE: 'lake-7Kq2x', KEY_OF_VAULT: 'vault-3Zp9w' };
      declare(older);
      expect(problemsOf(await cluster.run('deploy'))).toEqual([]);
    });

    /** Runs a command that removes the second machine's nodes, and waits until the leader misses both. */
    async function loseNodes(command: string): Promise<void> {
      await must(second, command);
      const aliveOnSecond = async () => {
        const rows = await Promise.all(
          ['BACKENDS', 'FRONTENDS'].map(of => cluster.sql(cluster.host(0), `SHOW ${of}`)),
        );
        return column(
          rows.flat().filter(row => row['IP'] === second.address),
          'Alive',
        );
      };
      await becomes(aliveOnSecond, ['false', 'false']);
    }

    async function expectRepair(): Promise<void> {
      const before = await cluster.containers();

      const report = await cluster.run('deploy');

      expect([report.outcome, problemsOf(report)]).toEqual(['differs', []]);
      const rows = [...report.frontends, ...report.backends];
      expect(rows.map(row => [row['Alive'], releaseOf(row)])).toEqual(
        Array(4).fill(['true', older]),
      );
      expect(await cluster.touchedSince(before)).toEqual(
        NODES.map(node => `${second.address} ${node}`),
      );

      for (const node of NODES) {
        const environment = await must(
          second,
          `docker exec ${node} sh -c 'cat ${NODE_PROCESS}/environ' | tr '\\0' '\\n'`,
        );
        expect(environment.match(/^(LAKE|VAULT)_KEY=.*/gm)?.toSorted(), node).toEqual([
          'LAKE_KEY=lake-7Kq2x',
          'VAULT_KEY=vault-3Zp9w',
        ]);
      }
    }

    it('a deploy creates them again with the old release and their secrets, and touches no other node', async () => {
      declare(newer);
      await loseNodes(`docker rm -f ${NODES.join(' ')}`);
      await expectRepair();
    });

    it('a deploy creates them although they mount their data by the long form of Compose', async () => {
      const rewrite = 'docker compose config >long.yml && mv long.yml docker-compose.yml';
      await loseNodes(`docker rm -f ${NODES.join(' ')} && cd ${second.deployDir} && ${rewrite}`);
      await expectRepair();
    });

    it('a deploy starts the containers that a killed run has only created', async () => {
      await loseNodes(
        `docker rm -f ${NODES.join(' ')} && cd ${second.deployDir} && docker compose up --no-start`,
      );
      await expectRepair();
    });

    it('they keep a secret that the waiting commit removes', async () => {
      declare(newer, { LAKE_KEY: SECRETS.LAKE_KEY });
      await loseNodes(`docker rm -f ${NODES.join(' ')}`);
      await expectRepair();
    });

    it('the upgrade runs after the freeze, also on the nodes that were created again', async () => {
      declare(newer, SECRETS, {});
      const { frontends, backends } = await cluster.deploy();
      expect([...frontends, ...backends].map(releaseOf)).toEqual(Array(4).fill(newer));
    });

    epilogue(() => cluster);
  },
);
