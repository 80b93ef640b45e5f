import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { nodeStatementText } from '#deploy/remote/starrocks/nodes/node-statements.ts';

const host = '127.0.0.11';

test('each ALTER SYSTEM statement names one node, in the syntax that real FEs accept', () => {
  expect(nodeStatementText({ kind: 'addFollower', host, port: 9010 })).toBe(
    'ALTER SYSTEM ADD FOLLOWER "127.0.0.11:9010"',
  );
  expect(nodeStatementText({ kind: 'addObserver', host, port: 9010 })).toBe(
    'ALTER SYSTEM ADD OBSERVER "127.0.0.11:9010"',
  );
  expect(nodeStatementText({ kind: 'addBackend', host, port: 9050 })).toBe(
    'ALTER SYSTEM ADD BACKEND "127.0.0.11:9050"',
  );
  expect(nodeStatementText({ kind: 'transferLeader', host, port: 9010 })).toBe(
    'ALTER SYSTEM TRANSFER LEADER TO "127.0.0.11:9010"',
  );
  expect(nodeStatementText({ kind: 'setLocation', host, port: 9050, location: 'rack:r1' })).toBe(
    'ALTER SYSTEM MODIFY BACKEND "127.0.0.11:9050" SET ("labels.location" = "rack:r1")',
  );
});

test('a host name is sent exactly as it is registered, including its case', () => {
  const statement = { kind: 'addBackend', host: 'DB-1.internal', port: 9050 } as const;
  expect(nodeStatementText(statement)).toBe('ALTER SYSTEM ADD BACKEND "DB-1.internal:9050"');
});

test.each([
  '',
  'localhost',
  'db-1" x',
  '127.0.0.256',
  '127.0.0',
  '127.0.0.1.',
  '127.0.0.01',
  '127.0.0.1"',
  '::1',
  '127.0.0.1\n',
])('the invalid address %j is refused', address => {
  expect(() => nodeStatementText({ kind: 'addBackend', host: address, port: 9050 })).toThrow(
    'is not the address of a machine',
  );
});

test.each([0, -1, 65536, 1.5, Number.NaN])('the invalid port %d is refused', port => {
  expect(() => nodeStatementText({ kind: 'addFollower', host, port })).toThrow('is not a port');
});

test("an empty location gives a statement that clears the BE's label", () => {
  expect(nodeStatementText({ kind: 'setLocation', host, port: 9050, location: '' })).toBe(
    `ALTER SYSTEM MODIFY BACKEND "${host}:9050" SET ("labels.location" = "")`,
  );
});

test('no location label can break out of its quotes in the SQL statement', async () => {
  await fc.assert(
    fc.property(fc.string(), fc.string(), (key, value) => {
      const location = `${key}:${value}`;
      try {
        const text = nodeStatementText({ kind: 'setLocation', host, port: 9050, location });
        return /^[A-Z ]+ "[\d.:]+" SET \("labels.location" = "[\w.:-]+"\)$/.test(text);
      } catch (error) {
        return String(error).includes('is not a location label');
      }
    }),
  );
});
