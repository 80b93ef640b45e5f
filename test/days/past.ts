import { expect, vi } from 'vitest';
import { parse } from 'yaml';
import { runOldVersion, startAllByHand } from '../e2e/adoption.ts';
import { type Cluster, problemsOf } from '../e2e/cluster.ts';
import { imported } from '../e2e/imported.ts';
import { CLIENT_DATABASE, type ClientTable, WritingClient } from '../e2e/writing-client.ts';
import type { Lab, LabHost } from '../lab/lab.ts';
import { isReal, patience } from '../lab/real-images.ts';
import type { LabDay } from './lab-days.ts';
import type { Imported, LabRepository } from './lab-repository.ts';
import type { Witness } from './witness.ts';

const SPREAD = 'DISTRIBUTED BY HASH (id) BUCKETS 2';
const COLOCATED = { colocate_with: 'by_id' };
const withAmount = (id: number) => ({ id, amount: 7 * id });

/** The stand-in keeps one number for each row, so it gets the client's usual tables instead. */
const TABLES_OF_EACH_KIND: readonly ClientTable[] = [
  {
    // Both partitions have rows before the change. A recovery would name a table with an empty one, which excuses it.
    name: 'orders',
    layout: `(id BIGINT NOT NULL, amount BIGINT) DUPLICATE KEY (id) PARTITION BY RANGE (id)
      (PARTITION early VALUES LESS THAN ("2"), PARTITION late VALUES LESS THAN MAXVALUE) ${SPREAD}`,
    properties: COLOCATED,
    rowOf: withAmount,
  },
  {
    name: 'stock',
    layout: `(id BIGINT NOT NULL, amount BIGINT) PRIMARY KEY (id) ${SPREAD}`,
    properties: COLOCATED,
    rowOf: withAmount,
  },
  {
    name: 'tickets',
    layout:
      '(serial BIGINT NOT NULL AUTO_INCREMENT, id BIGINT) PRIMARY KEY (serial) DISTRIBUTED BY HASH (serial) BUCKETS 2',
    rowOf: id => ({ serial: 'DEFAULT', id }),
  },
];

const viewWith = (replicas: number): string =>
  `CREATE MATERIALIZED VIEW ${CLIENT_DATABASE}.copies DISTRIBUTED BY HASH (id) BUCKETS 1 REFRESH ASYNC EVERY (INTERVAL 1 MINUTE) PROPERTIES ("replication_num" = "${replicas}") AS SELECT id FROM ${CLIENT_DATABASE}.stock`;

export interface Setting {
  readonly day: LabDay;
  readonly lab: Lab;
  readonly cluster: Cluster<LabHost>;
  readonly repository: LabRepository;
  readonly witness: Witness;
}

/** Builds the cluster of the day's morning. Returns its client, which writes from now on. */
export async function giveItAPast(setting: Setting): Promise<WritingClient> {
  const { day, cluster, repository, witness } = setting;
  const replicas = day.past === 'grown' ? 1 : repository.replicas;
  await createCluster(setting);
  const schema = { replicas, ...(isReal && { tables: TABLES_OF_EACH_KIND }) };
  const client = await WritingClient.begin(
    cluster.hosts,
    cluster.project.env['STARROCKS_PASSWORD'],
    schema,
  );
  try {
    const createView = () => witness.sqlAt(cluster.host(0).address)(viewWith(repository.replicas));
    if (day.past !== 'grown') await createView();
    cluster.declare(repository.clusterOptions);
    const { statements = [] } = day.past === 'bootstrapped' ? {} : await cluster.deploy();
    await raiseReplicas(setting, statements);
    // No statement raises a view, so the manual has it created after the growth.
    if (day.past === 'grown') await createView();
    return client;
  } catch (error) {
    client.stop();
    throw error;
  }
}

async function createCluster({ day, lab, cluster, repository }: Setting): Promise<void> {
  const options = repository.clusterOptions;
  switch (day.past) {
    case 'bootstrapped':
      cluster.declare(options);
      return void (await cluster.deploy());
    case 'grown':
      cluster.declare({
        ...options,
        more: { ...options.more, hosts: [cluster.host(0).entry], default_replication_num: 1 },
      });
      return void (await cluster.deploy());
    case 'deployed by 0.6.0':
      cluster.declare(options);
      return runOldVersion(cluster.project, 'deploy', '--yes');
    case 'adopted': {
      await startAllByHand(cluster, Array(day.hosts.length).fill('file'));
      const { clusterYaml } = await imported(cluster, lab.knownHosts);
      repository.imported = partsOfImport(clusterYaml);
      cluster.project.compile(clusterYaml);
      cluster.project.commit('from hand to git');
      expect(problemsOf(await cluster.run('adopt', { reason: 'from hand to git' }))).toEqual([]);
    }
  }
}

/** For a single machine, `import` writes no `defaults`: the settings stand at the host. */
function partsOfImport(clusterYaml: string): Imported {
  const { cluster, hosts, defaults } = parse(clusterYaml);
  const { address: _address, ssh: _ssh, ...ofFirstHost } = hosts[0];
  return { cluster, defaults: defaults ?? ofFirstHost };
}

/** Runs the script that a deploy prints for tables with too few replicas, and waits where it says so. */
async function raiseReplicas(
  { cluster, repository, witness }: Setting,
  script: readonly string[],
): Promise<void> {
  const sql = witness.sqlAt(cluster.host(0).address);
  const hasAllReplicas = async () =>
    expect(
      (await witness.look(repository.declaration)).trouble,
      'before the day begins',
    ).toBeUndefined();
  const waits = { timeout: patience(90_000), interval: patience(500) };
  for (const line of script) {
    if (line.startsWith('-- Wait until')) await vi.waitFor(hasAllReplicas, waits);
    else if (line.endsWith(';') && !line.startsWith('--')) await sql(line);
  }
  await vi.waitFor(hasAllReplicas, waits);
}
