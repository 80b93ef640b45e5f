import { expect, it } from 'vitest';
import { side } from '../../planner/review/sides.ts';
import { diagnose, three, withDefaults, withHost, withLine } from '../front/diagnose.ts';

const closedPorts = (text: string) =>
  [...(side(text).files.get('firewall.nft') ?? '').matchAll(/dport \{ (.*) \} reject/g)].map(
    ([, ports]) => ports,
  );

it('compiles one table for all machines with the same ports', () => {
  const { files } = side(withLine('firewall: { allow: [10.0.5.0/24, "FD00:0::7", 10.0.5.0/24] }'));
  expect(files.get('firewall.nft')).toMatchSnapshot();
});

it('tells the default from a decision, and has no filter for `false`', () => {
  const settings = [
    three,
    withLine('firewall: true'),
    withLine('firewall: { allow: [] }'),
    withLine('firewall: off'),
  ];
  expect(settings.map(text => side(text).json.firewall)).toEqual([
    { allow: [], by_default: true },
    { allow: [] },
    { allow: [] },
    undefined,
  ]);
  expect(closedPorts(withLine('firewall: false'))).toEqual([]);
});

it('follows own ports, and leaves those with a login and that of SSH alone', () => {
  expect(closedPorts(withHost('ports: { be_port: 19060 }, ssh: { port: 9070 }'))).toEqual([
    '8040, 8060, 9010, 9020, 9050, 9060, 9070',
    '8040, 8060, 9050, 19060',
  ]);
  const flight = 'fe_conf: { arrow_flight_port: 9408 }, be_conf: { arrow_flight_port: 9419 }';
  expect(closedPorts(withDefaults(flight, '4.1.8'))).toEqual([
    '8040, 8060, 9010, 9020, 9050, 9060, 9070, 9419',
  ]);
});

it('changes no file of a machine', () => {
  const digests = (text: string) => side(text).json.hosts.map(({ digest }) => digest);
  expect(digests(withLine('firewall: { allow: [10.0.5.7] }'))).toEqual(
    digests(withLine('firewall: false')),
  );
});

it.each([
  'spark.example.com',
  '10.0.5.7/24',
  '10.0.5.0/33',
  '10.5.0',
  '010.0.5.0/24',
  '10.0.5.1-9',
  '"10.0.5.7 accept"',
])('refuses %s in `firewall.allow`', entry => {
  const said = diagnose(withLine(`firewall: { allow: [${entry}] }`));
  expect(said).toEqual([expect.stringMatching(/^8:21 E_FIREWALL_ALLOW /)]);
  expect(said).toMatchSnapshot();
});
