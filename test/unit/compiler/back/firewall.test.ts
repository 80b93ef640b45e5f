import { describe, expect, it } from 'vitest';
import { ADMISSION_KEYS } from '#compiler/firewall/admissions.ts';
import { side } from '../../planner/review/sides.ts';
import { diagnose, three, withDefaults, withHost, withLine } from '../front/diagnose.ts';

const closedPorts = (text: string) =>
  [...(side(text).files.get('firewall.nft') ?? '').matchAll(/dport \{ (.*) \} reject/g)].map(
    ([, ports]) => ports,
  );

it('compiles one table for all machines with the same ports', () => {
  const { files } = side(
    withLine(
      'firewall: { loaders: [10.0.4.0/24], allow: [10.0.5.0/24, "FD00:0::7", 10.0.5.0/24], trusted: [10.0.9.2] }',
    ),
  );
  expect(files.get('firewall.nft')).toMatchSnapshot();
});

it('tells the default from a decision, and has no filter for `false`', () => {
  const settings = [
    three,
    withLine('firewall: true'),
    withLine('firewall: { allow: [] }'),
    withLine('firewall: { loaders: [], trusted: [] }'),
    withLine('firewall: off'),
  ];
  expect(settings.map(text => side(text).json.firewall)).toEqual([
    { allow: [], by_default: true },
    { allow: [] },
    { allow: [] },
    { allow: [], trusted: [] },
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

it("opens a BE's HTTP port to `loaders`, those of readers to `allow`, and those of nodes only to `trusted`", () => {
  const flight = withDefaults('be_conf: { arrow_flight_port: 9419 }', '4.1.8');
  const { files } = side(
    `${flight}firewall: { loaders: [10.0.4.1], allow: [10.0.5.1], trusted: [10.0.6.1] }\n`,
  );
  const rules = (files.get('firewall.nft') ?? '').matchAll(
    /saddr (\S+) tcp dport \{ (.*) \} accept/g,
  );
  expect([...rules].map(([, address, ports]) => `${address}: ${ports}`)).toEqual([
    '10.0.4.1: 8040',
    '10.0.5.1: 8040, 8060, 9060, 9419',
    '10.0.6.1: 8040, 8060, 9010, 9020, 9050, 9060, 9070, 9419',
  ]);
});

it('reads an IPv4 caller as `ss` prints it', () => {
  const text = withLine('firewall: { loaders: ["::ffff:10.0.5.7", "::ffff:10.0.6.0/120"] }');
  expect(side(text).json.firewall?.loaders).toEqual(['10.0.5.7', '10.0.6.0/24']);
});

describe.each(ADMISSION_KEYS)('an entry of `%s`', key => {
  const codesFor = (entry: string) =>
    diagnose(withLine(`firewall: { ${key}: ["${entry}"] }`)).map(said => said.split(' ')[1]);

  it.each(['0.0.0.0', '0.0.0.0/32', '::', '255.255.255.255', '224.0.0.1'])(
    'gets a warning if it admits nobody: %s',
    entry => expect(codesFor(entry)).toEqual(['W_FIREWALL_ALLOW']),
  );

  it('is refused if it is a host name', () =>
    expect(codesFor('spark')).toEqual(['E_FIREWALL_ALLOW']));

  it.each(['0.0.0.0/0', '::/0', '128.0.0.0/1', '2000::/3', '10.0.5.0', 'fd00:5::'])(
    'gets a warning if it admits everybody, or only the first address of a network: %s',
    entry => expect(codesFor(entry)).toEqual(['W_FIREWALL_ALLOW']),
  );

  it.each(['10.0.0.0/8', 'fc00::/7', '10.0.5.0/32', '10.0.5.10'])('passes in silence: %s', entry =>
    expect(codesFor(entry)).toEqual([]),
  );
});

it('says what an entry for everybody gives away, and never advises one', () => {
  const entries = '{ loaders: [10.0.5.0, 10.0.5.7/0], allow: [0.0.0.0], trusted: [0.0.0.0/0] }';
  expect(diagnose(withLine(`firewall: ${entries}`))).toMatchSnapshot();
});

it.each([
  ['[10.0.5.0/24, 10.0.6.7]', ['10.0.5.0/24', '10.0.6.7']],
  ['10.0.5.0/24', ['10.0.5.0/24']],
  ['10.0.5.7, fd00::7', ['10.0.5.7', 'fd00::7']],
])(
  'the hint for `firewall: %s` admits those computers as loaders, and no more',
  (value, loaders) => {
    const [said = ''] = diagnose(withLine(`firewall: ${value}`));
    const [, line = ''] = /Write `(firewall: .*?)`/.exec(said) ?? [];
    expect(side(withLine(line)).json.firewall).toEqual({ loaders, allow: [] });
  },
);

it('the hint for `firewall: none` has both meanings, and that for a name does not open all ports', () => {
  expect(diagnose(withLine('firewall: none')).join()).toMatch(
    /`true` to admit no.*`false` to remove/,
  );
  expect(diagnose(withLine('firewall: [spark]')).join()).toContain(
    'For example `firewall: { loaders:',
  );
});
