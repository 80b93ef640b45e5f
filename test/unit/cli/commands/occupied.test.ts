import { mkdirSync, writeFileSync } from 'node:fs';
import { createServer, type Server } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { readTakenPorts } from '#deploy/cli/commands/ports.ts';
import { PROCESS_NAME } from '../../../process-table.ts';
import { cluster, Machine, sha256 } from '../../remote/machine/machine.ts';

let machine: Machine;
let server: Server | undefined;
afterEach(() => {
  machine.remove();
  server?.close();
});

const look = () => readTakenPorts(machine.host, cluster, machine.connection());

/** What docker says of one container of that name. */
function container(name: string, labels: Readonly<Record<string, string>>): void {
  const id = sha256(name);
  const told = Object.entries(labels).map(([key, value]) => `${key}=${value}`);
  machine.set(
    'ps',
    `${JSON.stringify({ Command: 'x', ID: id, Image: 'x', Labels: told.join(','), Names: name })}\n`,
  );
  const state = { Status: 'running', Pid: 1, StartedAt: '2026-01-01T00:00:00Z' };
  machine.set(
    'inspect',
    JSON.stringify([
      {
        Id: id,
        Image: 'x',
        Name: `/${name}`,
        RestartCount: 0,
        Config: { Image: 'x', Labels: labels },
        State: state,
        Mounts: [],
      },
    ]),
  );
}

describe('reading the ports in use on a machine', () => {
  it('lists the listening ports of a new machine', async () => {
    machine = new Machine('dash');
    const listening = createServer();
    server = listening;
    const port = await new Promise<number>(done =>
      listening.listen(0, machine.host.address, () => {
        const at = listening.address();
        done(at !== null && typeof at === 'object' ? at.port : 0);
      }),
    );
    expect(await look()).toMatchObject({ portsInUse: expect.any(Set) });
    expect((await look()) as { portsInUse: ReadonlySet<number> }).toSatisfy(({ portsInUse }) =>
      portsInUse.has(port),
    );
  });

  it('names the program that holds a StarRocks port on a deployed machine', async () => {
    machine = new Machine('dash');
    machine.set('ps', '');
    mkdirSync(join(machine.deploy, 'state'), { recursive: true });
    writeFileSync(join(machine.deploy, 'state/deployed.json'), '{"cluster":"analytics"}');
    const listening = createServer();
    server = listening;
    await new Promise<void>(done => listening.listen(9030, machine.host.address, done));
    expect(await look()).toMatchObject({
      problems: [
        {
          message: expect.stringContaining(
            `starrocks-fe on 127.0.0.77 is in use by ${PROCESS_NAME} (${process.pid}).`,
          ),
          hint: expect.stringMatching(/^Stop that program, or write `fe: none` at this host/),
        },
      ],
    });
  });

  it.each([
    [
      'by a deploy',
      { 'starrocks-ha.cluster': 'analytics', 'starrocks-ha.service': 'starrocks-fe' },
    ],
    ['by hand, with nothing written down about it', {}],
  ])("reports no conflict with the cluster's own containers, started %s", async (_how, labels) => {
    machine = new Machine('dash');
    container('starrocks-fe', labels);
    expect(await look()).toEqual({ problems: [] });
  });
});
