import { expect, test } from 'vitest';
import { DeployError } from '#deploy/base/error.ts';
import { parseFeAddress } from '#deploy/cli/cluster-access.ts';

test.each([
  ['10.0.0.11', '10.0.0.11', 9030],
  [' db-1.example.com:19030 ', 'db-1.example.com', 19030],
  ['FD00:0::11', 'fd00::11', 9030],
  ['fd00::11:9031', 'fd00::11:9031', 9030],
  ['[fd00::11]:9031', 'fd00::11', 9031],
])('%s', (given, host, query_port) => {
  expect(parseFeAddress(given)).toEqual({ host, query_port });
});

test.each(['', 'mysql://10.0.0.11', '10.0.0.11:99999', '10.0.0.11:0', 'root@10.0.0.11', '-h', '[db-1]:9030'])(
  '%j is refused',
  given => {
    expect(() => parseFeAddress(given)).toThrow(DeployError);
  },
);
