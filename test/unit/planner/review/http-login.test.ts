import { expect, it } from 'vitest';
import { type BaseAndHeadConfigs, reviewChange } from '#deploy/planner/review/review.ts';
import { sides, three, yaml } from './sides.ts';

const on = (release: string, login?: boolean, hosts = three): string =>
  yaml(
    hosts,
    login === undefined ? '' : `defaults: { be_conf: { enable_http_auth: ${login} } }\n`,
  ).replace('3.3.18', release);

const warningsOf = (change: BaseAndHeadConfigs): string[] =>
  reviewChange(change).dangers.filter(text => text.includes('asks for a login'));

it('warns of the login that an upgrade brings, for which the BEs wait beside a Prometheus', () => {
  expect(warningsOf(sides(on('4.1.2'), on('4.1.10')))).toEqual([
    expect.stringMatching(/of 3 BEs .*That waits.*load_tracking_logs/),
  ]);
});

it('warns of the login that an update of this program brings', () => {
  const { head, ...texts } = sides(on('4.1.10'), on('4.1.10'));
  const hosts = head.hosts.map(host => ({
    ...host,
    be: host.be.map(({ http_login: _, ...be }) => be),
  }));
  expect(warningsOf({ ...texts, head, base: { ...head, hosts } })).toHaveLength(1);
});

it.each([undefined, false])('says that a line in be_conf waits for nobody, after %s', before => {
  expect(warningsOf(sides(on('4.1.10', before), on('4.1.10', true)))).toEqual([
    expect.stringContaining('Your own Prometheus needs a StarRocks user'),
  ]);
});

it.each([
  ['a new cluster', null, on('4.1.10')],
  ['a new machine', on('4.1.10'), on('4.1.10', undefined, [...three, '192.168.1.13'])],
  ['a deleted line', on('4.1.10', true), on('4.1.10')],
  ['a login that goes', on('4.1.10'), on('4.1.10', false)],
])('has no such warning for %s', (_, base, head) => {
  expect(warningsOf(sides(base, head))).toEqual([]);
});
