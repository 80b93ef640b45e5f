import { expect, it } from 'vitest';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { cluster, deployed, everything, withBackends, withFrontends } from '../../plan/worlds.ts';

const three = cluster([{}, {}, {}]);

it.each([
  [
    '`heartbeat_service_port: 9150` under `ports`',
    withBackends(deployed(three), '10.0.0.2', { heartbeat_port: 9150 }),
  ],
  [
    '`edit_log_port: 9011` under `defaults.ports`',
    withFrontends(deployed(three), () => true, { edit_log_port: 9011 }),
  ],
  [
    '`http_port: 8031` under `defaults.ports`',
    withFrontends(deployed(three), () => true, { raw_columns: { HttpPort: '8031' } }),
  ],
])(
  'the refusal of a moved port names the line %s, because a deleted line keeps the new port',
  (line, world) => {
    expect(makePlan(three, world, everything).problems[0]?.hint).toContain(`writing ${line}`);
  },
);
