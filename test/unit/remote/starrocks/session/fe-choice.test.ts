import { expect, it } from 'vitest';
import type { MachineRoute } from '#deploy/remote/starrocks/cluster-state.ts';
import { FeChoice } from '#deploy/remote/starrocks/session/fe-choice.ts';
import { problemOf } from '../../../problem-of.ts';
import { type FakeFe, fakeFe } from '../fake-fe.ts';

const route = (
  address: string,
  forward: MachineRoute['forward'] = () => new Promise(() => undefined),
) => ({
  address,
  clock_skew_ms: 0,
  forward,
});
const orderOf = (choice: FeChoice): string =>
  choice.inOrder().reduce((all, { address }) => all + address, '');
const options = { query_port: 9030, user: 'root', password: null, timeoutMs: 1000 };

it('the FE that last answered is tried first, until it is abandoned or another FE is preferred', async () => {
  const choice = new FeChoice(() => ['a', 'b', 'c'].map(address => route(address)));
  await choice.open(async ({ address }) =>
    address === 'a' ? Promise.reject(new Error('closed')) : address,
  );
  expect([choice.current?.address, orderOf(choice)]).toEqual(['b', 'bca']);
  choice.leave();
  expect(orderOf(choice)).toBe('cab');
  choice.preferredAddress = 'a';
  expect(orderOf(choice)).toBe('acb');
});

async function withTwoFes(work: (first: FakeFe, second: FakeFe) => Promise<void>): Promise<void> {
  const [first, second] = [await fakeFe(), await fakeFe()];
  await work(first, second).finally(() => Promise.all([first.close(), second.close()]));
}

it('the login skips an FE whose channel never opens, and one that hangs after the login', () =>
  withTwoFes(async (first, second) => {
    first.answerSession = () => 'hang';
    const choice = new FeChoice(() => [
      route('a'),
      route('b', first.connect),
      route('c', second.connect),
    ]);
    await choice.logIn(options);
    expect(choice.current?.address).toBe('c');
  }));

it('does not try a wrong password on further FEs', () =>
  withTwoFes(async (first, second) => {
    first.password = 'another';
    const choice = new FeChoice(() => [route('a', first.connect), route('b', second.connect)]);
    expect((await problemOf(choice.logIn(options))).code).toBe('E_PASSWORD_MISSING');
  }));
