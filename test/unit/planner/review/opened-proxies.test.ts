import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { PORTS_ARE_FREE } from '#deploy/planner/conditions/ports.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { parsePortListeners } from '#deploy/remote/machine/nodes/processes.ts';
import { deployed, machineOf } from '../plan/worlds.ts';
import { sides, three, yaml } from './sides.ts';

/** The SHA-256 of haproxy.sh in version 0.12.0. */
const EARLIER_SCRIPT = '0f82fad5700a68fe6f873c3bb058e51d7a20a0bf2d0608dc42c4e7a3c535ab95';

const withEarlierProxies = (compiled: ClusterJson): ClusterJson => ({
  ...compiled,
  hosts: compiled.hosts.map(host => ({
    ...host,
    files: host.files.map(file =>
      file.path.endsWith('/haproxy.sh') ? { ...file, sha256: EARLIER_SCRIPT } : file,
    ),
  })),
});

function reviewOfUpdate(text: string) {
  const same = sides(text, text);
  return reviewChange({ ...same, base: withEarlierProxies(same.head) });
}

const PROXIES = 'clients: { hosts: [192.168.1.10, 192.168.1.13], port: 13306 }\n';
const HOSTS = [...three, '{ address: 192.168.1.13, fe: none, be: none }'];

it('the review of an update says which proxies begin to listen in further networks, and restarts none', () => {
  const { dangers, waves } = reviewOfUpdate(yaml(HOSTS, PROXIES));

  expect(dangers).toEqual([
    expect.stringMatching(
      /^HAProxy on 192\.168\.1\.10, 192\.168\.1\.13 begins to listen in every network.* 13306 and 8080 /,
    ),
  ]);
  expect(new Set(waves.flatMap(({ steps }) => steps.map(({ action }) => action)))).toEqual(
    new Set(['refresh']),
  );
});

it('a review says nothing of proxies that listen everywhere already', () => {
  const named = yaml(three, 'clients: { hosts: [192.168.1.10] }\n').replaceAll('192.168.1.', 'db-');
  const otherPort = sides(yaml(HOSTS, PROXIES), yaml(HOSTS, PROXIES.replace('13306', '13307')));

  expect(reviewOfUpdate(named).dangers).toEqual([]);
  expect(reviewChange(otherPort).dangers.join()).not.toContain('every network');
});

it("another program that has a proxy's port on 127.0.0.1 refuses the update, because the proxy would not start again", () => {
  const { head } = sides(yaml(HOSTS, PROXIES), yaml(HOSTS, PROXIES));
  const codeUnder = (installed: ClusterJson) => {
    const [host] = head.hosts;
    if (host === undefined) throw new Error('no host');
    const machine = {
      ...machineOf(deployed(installed), host.address),
      listeners: parsePortListeners(host, '0100007F 13306 7\n', '', new Map()),
    };
    expect(machine.listeners.map(({ port }) => port)).toEqual([13306]);
    const fleet = { desired: head, machines: new Map([[host.address, machine]]) };
    const { refusalCode } = PORTS_ARE_FREE;
    const examined = { host, machine, fleet } as Parameters<typeof PORTS_ARE_FREE.findFault>[0];
    return typeof refusalCode === 'function' ? refusalCode(examined) : refusalCode;
  };

  expect([codeUnder(withEarlierProxies(head)), codeUnder(head)]).toEqual(['E_PORT_TAKEN', null]);
});
