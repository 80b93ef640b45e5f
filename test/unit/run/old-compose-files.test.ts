import { expect, it } from 'vitest';
import { obsoleteComposeFileWarnings } from '#deploy/run/make-report.ts';
import { cluster, deployed } from '../planner/plan/worlds.ts';

it('`adopt` warns about the old Compose files of the containers that it takes over, and `deploy` does not', () => {
  const desired = { cluster: cluster([{}, {}, {}]), filesByHost: new Map() };
  const world = deployed(desired.cluster);
  const file = '/data/starrocks/docker-compose.yml';
  const hosts = Object.fromEntries(
    Object.entries(world.hosts).map(([address, machine]) => [
      address,
      machine.known
        ? {
            ...machine,
            value: {
              ...machine.value,
              hand_made_containers: machine.value.containers.map(one => ({
                service: one.service,
                id: 'x',
                image: one.image,
                state: one.state,
                started_at: one.started_at,
                mount_sources_by_target: {},
                network: 'host',
                restart_policy: 'always',
                env: {},
                image_env_names: [],
                conf_text: null,
                compose_file: file,
                conf_differences: [],
              })),
            },
          }
        : machine,
    ]),
  );
  const before = { ...world, hosts };
  expect(obsoleteComposeFileWarnings({ mode: 'adopt', desired }, before)).toEqual([
    `${file} on 10.0.0.1–3 is no longer used: rename it.`,
  ]);
  expect(obsoleteComposeFileWarnings({ mode: 'deploy', desired }, before)).toEqual([]);
});
