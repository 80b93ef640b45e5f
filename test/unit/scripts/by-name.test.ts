import { hostname } from 'node:os';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { rewriteIpv4TemplateForAddress } from '#compiler/emit/host-folder.ts';
import beEntrypoint from '#compiler/scripts/be-entrypoint.sh';
import feEntrypoint from '#compiler/scripts/fe-entrypoint.sh';
import { backends, ContainerRoot, frontends } from './container.ts';

const [SELF, MASTER] = ['db-2.internal', 'db-1.internal'];

let c: ContainerRoot;
beforeEach(() => {
  c = new ContainerRoot();
  c.program('run/bin/fe-entrypoint.sh', rewriteIpv4TemplateForAddress(SELF, feEntrypoint));
  c.program('run/bin/be-entrypoint.sh', rewriteIpv4TemplateForAddress(SELF, beEntrypoint));
  c.feEnv({ HOST_IP: SELF, MASTER_FE_HOST: MASTER });
  c.beEnv({ HOST_IP: SELF, FE_HOST: MASTER });
  c.write('etc/hosts', '');
  resolvesTo('127.0.0.32');
  // What StarRocks reads the conf file with.
  c.program(
    'fe/bin/start_fe.sh',
    `#!/bin/bash\necho "$HOST_ADDRESS $*" >>"${c.path('started')}"; exec sleep 600`,
  );
});
afterEach(() => c.remove());

const resolvesTo = (...addresses: string[]) =>
  c.program(
    'bin/getent',
    `#!/bin/sh\n[ "$*" = 'ahostsv4 ${SELF}' ] || exit 2\nprintf '%s STREAM\\n%s DGRAM\\n' ${addresses.flatMap(one => [one, one]).join(' ')}\n`,
  );
const started = () =>
  expect
    .poll(() => c.read('started').split('\n').slice(0, -1), { timeout: 5000, interval: 20 })
    .toHaveLength(1);

describe('a node of a cluster in FQDN mode', () => {
  it('starts with --host_type FQDN at the address that its name resolves to', async () => {
    c.wholeMetadata();
    c.start('fe-entrypoint.sh');
    await started();
    expect(c.read('started')).toBe('127.0.0.32 --logconsole --host_type FQDN\n');
  });

  it('is found under its registered name by look-ups in both directions, also beside Debian’s 127.0.1.1', async () => {
    c.wholeMetadata();
    const others = '10.0.0.1 db-1.internal\n::1 localhost\n';
    c.write('etc/hosts', `127.0.0.1 localhost\n127.0.1.1 ${SELF} ${hostname()}\n${others}`);
    const wanted = (address: string) =>
      `${address} ${SELF} ${hostname()} # this machine, by starrocks-ha\n127.0.0.1 localhost\n${others}`;
    c.start('fe-entrypoint.sh');
    await started();
    expect(c.read('etc/hosts')).toBe(wanted('127.0.0.32'));
    // The machine has got another address, and Docker has kept the file.
    resolvesTo('127.0.0.33');
    c.kill();
    c.start('fe-entrypoint.sh');
    await expect.poll(() => c.read('etc/hosts'), { timeout: 5000 }).toBe(wanted('127.0.0.33'));
  });

  it.each([
    ['127.0.1.1', '127.0.1.1'],
    ['198.51.100.7', '198.51.100.7'],
  ])(
    "does not start while its name resolves to %s, which is not the machine's address, and says so",
    async (address, said) => {
      c.wholeMetadata();
      resolvesTo(address);
      const { ended, log } = c.start('fe-entrypoint.sh');
      expect(await ended).toBe(1);
      expect(log()).toContain(`${SELF} is no address of this machine: here it is ${said}`);
      expect(c.starts).toEqual([]);
    },
  );

  it('joins under its name, with the names of others as helpers', async () => {
    const rows = [
      [MASTER, 'LEADER', 'true'] as const,
      ['db-3.internal', 'FOLLOWER', 'true'] as const,
    ];
    c.write('answers/up', `${MASTER}\n`);
    c.write('answers/frontends', frontends(rows));
    c.write('answers/after/frontends', frontends([...rows, [SELF, 'FOLLOWER', 'false']]));
    c.start('fe-entrypoint.sh');
    await started();
    expect(c.statements).toEqual([`${MASTER} ALTER SYSTEM ADD FOLLOWER "${SELF}:9010"`]);
    expect(c.read('started')).toContain(
      `--host_type FQDN --helper ${MASTER}:9010,db-3.internal:9010`,
    );
    expect(c.read('run/state/fe/peers').trim().split('\n')).toEqual([MASTER, 'db-3.internal']);
  });

  it('is registered as a BE by its name', async () => {
    c.write('answers/backends', backends([[MASTER, '9050']]));
    const after = backends([
      [MASTER, '9050'],
      [SELF, '9050'],
    ]);
    c.write('answers/after/backends', after);
    c.start('be-entrypoint.sh');
    await started();
    expect(c.statements).toEqual([`${MASTER} ALTER SYSTEM ADD BACKEND "${SELF}:9050"`]);
  });
});

it('the entrypoint scripts are rewritten for a host name, but stay unchanged for an IPv4 address', () => {
  expect(rewriteIpv4TemplateForAddress('10.0.0.2', feEntrypoint)).toBe(feEntrypoint);
  for (const text of [feEntrypoint, beEntrypoint])
    expect(rewriteIpv4TemplateForAddress(SELF, text)).toContain('HOST_ADDRESS');
});
