import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { openSshPoolWithUserKeys, parseFeAddress } from '#deploy/cli/cluster-access.ts';
import { readDesiredState } from '#deploy/remote/repository/desired-state.ts';
import { Project } from '../../e2e/project.ts';
import { keyPair } from '../../sandbox/key-pair.ts';

test.each([
  ['10.0.0.11', '10.0.0.11', 9030],
  [' db-1.example.com:19030 ', 'db-1.example.com', 19030],
  ['FD00:0::11', 'fd00::11', 9030],
  ['fd00::11:9031', 'fd00::11:9031', 9030],
  ['[fd00::11]:9031', 'fd00::11', 9031],
])('the FE address %s is parsed into host and query port', (given, host, query_port) => {
  expect(parseFeAddress(given)).toEqual({ host, query_port });
});

test.each([
  '',
  'mysql://10.0.0.11',
  '10.0.0.11:99999',
  '10.0.0.11:0',
  'root@10.0.0.11',
  '-h',
  '[db-1]:9030',
])('the FE address %j is refused', given => {
  expect(() => parseFeAddress(given)).toThrow(DeployError);
});

test('an SSH login from the command line times out after timeouts.ssh', async () => {
  const silent = createServer(socket => socket.on('error', () => undefined).resume()).listen(
    0,
    '127.0.0.1',
  );
  await once(silent, 'listening');
  const project = new Project('');
  onTestFinished(() => {
    silent.close();
    project.remove();
  });
  project.compile(
    'cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: 192.0.2.1\nhosts: [192.0.2.1, 192.0.2.2, 192.0.2.3]\ntimeouts: { ssh: 1 }\n',
  );
  const identity = join(project.folder, 'key');
  writeFileSync(identity, keyPair().private, { mode: 0o600 });
  const { cluster } = await readDesiredState(project.generated);
  const pool = await openSshPoolWithUserKeys({ knownHosts: 'none', identity }, cluster);
  const { port } = silent.address() as AddressInfo;
  const target = {
    address: '127.0.0.1',
    host: '127.0.0.1',
    port,
    user: 'root',
    sudo: false,
    bastion: null,
  };
  await expect(pool.connect({ ...target, host_key: keyPair().public })).rejects.toThrow(
    'within 1 s',
  );
});
