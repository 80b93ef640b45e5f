import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { findHostsAwaitingRemoval } from '#deploy/remote/repository/leaving-hosts.ts';
import { Project } from '../../../e2e/project.ts';
import { deployed } from '../../planner/plan/worlds.ts';

it('finds a removed BE with the port that it runs with, although a later commit had another', async () => {
  const project = new Project('');
  onTestFinished(() => project.remove());
  const commit = (second: string): ClusterJson => {
    project.compile(`cluster: analytics
starrocks: { version: 4.1.8 }
master_host: 10.0.0.1
default_replication_num: 1
hosts: [{ address: 10.0.0.1 }, ${second}]
`);
    project.commit('Change the cluster');
    return JSON.parse(readFileSync(join(project.generated, 'cluster.json'), 'utf8'));
  };
  const world = deployed(commit('{ address: 10.0.0.2, fe: none }'));
  commit('{ address: 10.0.0.2, fe: none, ports: { heartbeat_service_port: 19050 } }');
  const now = commit('{ address: 10.0.0.3, fe: none }');
  expect(await findHostsAwaitingRemoval(project.generated, now, world)).toMatchObject([
    { address: '10.0.0.2', fe: null, be: [{ ports: { heartbeat_service_port: 9050 } }] },
  ]);
});
