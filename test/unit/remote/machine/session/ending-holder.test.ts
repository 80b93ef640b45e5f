import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { afterEach, beforeEach, expect, it } from 'vitest';
import {
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import { cluster, Machine } from '../machine.ts';

let machine: Machine;
let holder: ChildProcess;
let port: number;

beforeEach(async () => {
  machine = new Machine('dash');
  const listens = `const s = net.createServer().listen(0, '${machine.host.address}', () => console.log('%s', s.address().port))`;
  const child = spawn(process.execPath, ['-e', listens], { env: {} });
  holder = child;
  port = Number(String(await once(child.stdout, 'data')));
});

afterEach(() => {
  holder.kill('SIGKILL');
  machine.remove();
});

const REAL_FIND = 'PATH=${PATH#*:} find "$@"';
const ends = (): string =>
  `kill -9 ${holder.pid}; while [ -e /proc/${holder.pid} ]; do sleep 0.05; done`;

/** Returns the owners of the port. @param search takes the place of the search for holders; `$searches` counts from 1 */
async function ownersWith(search: string): Promise<string[]> {
  const counted = 'echo >>"$FAKE/searches"; searches=$(wc -l <"$FAKE/searches")';
  machine.fakeCommand(
    'find',
    `case $* in *socket:*) ${counted}; ${search} ;; *) ${REAL_FIND} ;; esac`,
  );
  const { fe } = machine.host;
  const host = {
    ...machine.host,
    fe: fe && { ...fe, ports: { ...fe.ports, edit_log_port: port } },
  };
  const { listeners } = parseObservedMachine(
    host,
    cluster,
    await machine.exec(readMachineStateCommand(host)),
    Date.now(),
  );
  return listeners.filter(one => one.port === port).map(({ owner_process }) => owner_process);
}

it("a port is reported free if its process exits before the search for the port's owner", async () => {
  expect(await ownersWith(`${ends()}; ${REAL_FIND}`)).toEqual([]);
});

it('a port is reported free if its process exits right after it was found', async () => {
  expect(await ownersWith(`found=$(${REAL_FIND}); ${ends()}; echo "$found"`)).toEqual([]);
});

it('the port check waits for an exiting process that shows no open files only when it runs as root', async () => {
  expect(await ownersWith(`if [ "$searches" = 2 ]; then ${ends()}; fi`)).toEqual(
    process.getuid?.() === 0 ? [] : ['?'],
  );
});

it('a port is reported as in use if its owning process is never found', async () => {
  expect(await ownersWith('true')).toEqual(['?']);
});
