import { expect, it } from 'vitest';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { sides, three, yaml } from './sides.ts';

const plain = yaml(three);
const review = (base: string, head: string) => reviewChange(sides(base, head));
const withDefaults = (keys: string): string => yaml(three, `defaults: { ${keys} }\n`);
const withLogin = (line: string): string => plain.replace('3.3.18', `3.3.18, ${line}`);

it.each([
  [
    'changes maintenance false → true on 192.168.1.12;',
    plain,
    plain.replace('- 192.168.1.12', '- { address: 192.168.1.12, maintenance: true }'),
  ],
  [
    'changes labels.location on 192.168.1.10, 192.168.1.11, 192.168.1.12;',
    yaml(
      three.map((address, at) => `{ address: ${address}, labels: { location: "rack:r${at}" } }`),
    ),
    plain,
  ],
  [
    'restarts 3 FEs (a change to authentication_ldap_simple_bind_root_pwd)',
    plain,
    withDefaults('fe_secrets: { authentication_ldap_simple_bind_root_pwd: LDAP_PASSWORD }'),
  ],
  [
    'restarts 3 FEs and 3 BEs (extra_hosts = 10.0.0.9 kafka)',
    plain,
    withDefaults('extra_hosts: { kafka: 10.0.0.9 }'),
  ],
  ['restarts 3 FEs and 3 BEs (run_as = 1000:1000)', plain, withDefaults('run_as: "1000:1000"')],
])('a headline names the key: %s', (said, base, head) => {
  expect(review(base, head).headline).toContain(said);
});

it.each(['password: true', 'user: starrocks_ha'])(
  'a review warns that no command logs in if `password: false` replaces `%s`',
  line => {
    expect(review(withLogin(line), withLogin('password: false')).dangers).toEqual([
      expect.stringContaining('E_PASSWORD_MISSING'),
    ]);
    expect(review(withLogin(line), plain).dangers).toEqual([]);
    expect(review(withLogin('password: false'), withLogin(line)).dangers.join()).not.toContain(
      'E_PASSWORD_MISSING',
    );
  },
);
