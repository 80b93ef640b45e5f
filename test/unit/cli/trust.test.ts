import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest';
import { trustHostKeys } from '#deploy/cli/commands/trust.ts';
import { Project } from '../../e2e/project.ts';
import { describeWithSshd, Sshds } from '../remote/ssh/sshd.ts';

describeWithSshd('`trust` for a machine behind a bastion', () => {
  let sshds: Sshds;
  let project: Project;
  let gate: { port: number; hostKey: string };
  let machine: { port: number; hostKey: string };
  let said = '';
  let answers: string[] = [];
  const terminal = Object.assign(new PassThrough(), {
    isTTY: true,
  }) as unknown as typeof process.stdin & PassThrough;
  const knownHosts = () => join(project.folder, 'known_hosts');
  const run = (yes: boolean) =>
    trustHostKeys({
      generated: project.generated,
      knownHosts: knownHosts(),
      identity: join(sshds.folder, 'client'),
      yes,
    });
  const line = (at: { port: number; hostKey: string }) =>
    `[127.0.0.1]:${at.port} ${at.hostKey.trim()}`;

  beforeAll(async () => {
    sshds = new Sshds();
    gate = await sshds.start('gate');
    machine = await sshds.start('machine');
  });
  afterAll(() => sshds?.stop());

  beforeEach(() => {
    project = new Project('');
    project.compile(
      [
        'cluster: test',
        'starrocks: { version: 3.3.18 }',
        'master_host: 127.0.0.5',
        'default_replication_num: 1',
        'hosts:',
        '  - address: 127.0.0.5',
        `    ssh: { user: ${sshds.user}, ssh_host: 127.0.0.1, port: ${machine.port}, bastion: { host: 127.0.0.1, port: ${gate.port}, user: ${sshds.user} } }`,
        '',
      ].join('\n'),
    );
    said = '';
    for (const stream of [process.stdout, process.stderr])
      vi.spyOn(stream, 'write').mockImplementation(text => {
        said += text;
        if (PROMPT.test(String(text))) terminal.write(`${answers.shift()}\n`);
        return true;
      });
  });
  afterEach(() => {
    vi.restoreAllMocks();
    vi.unstubAllEnvs();
    project.remove();
  });

  it('shows the route to each forwarded port, and warns if two of them lead to one machine', async () => {
    // The routes remember the file that they have read first.
    vi.resetModules();
    const fresh = await import('#deploy/cli/commands/trust.ts');
    vi.resetModules();
    vi.stubEnv('HOME', project.folder);
    mkdirSync(join(project.folder, '.ssh'));
    const config = `Host 127.0.96.2\nPort ${gate.port}\nHost 127.0.96.*\nHostName 127.0.0.1\nPort ${machine.port}\n`;
    writeFileSync(join(project.folder, '.ssh/config'), config);
    const trust = async (hosts: string) => {
      project.compile(
        `cluster: test\nstarrocks: { version: 3.3.18 }\nmaster_host: 127.0.96.1\ndefault_replication_num: 1\ndefaults: { ssh: { port: ${gate.port} } }\nhosts: [${hosts}]\n`,
      );
      said = '';
      await fresh.trustHostKeys({
        generated: project.generated,
        knownHosts: knownHosts(),
        yes: true,
      });
      return said.replace(/\s+/g, ' ');
    };
    expect(await trust('127.0.96.1')).toContain(
      `through HostName 127.0.0.1, Port ${machine.port} 1 written`,
    );
    expect(readFileSync(knownHosts(), 'utf8')).toContain(machine.hostKey.trim());
    const warning = /warning: \S*96\.1\S* (and )?\S*96\.3\S* have the same host key/;
    for (const outcome of ['2 written', 'has a host key already']) {
      expect(await trust('127.0.96.1, 127.0.96.2, 127.0.96.3')).toMatch(warning);
      expect(said).toContain(outcome);
    }
  });

  it('records the host key of the bastion, then that of the machine', async () => {
    expect([await run(true), said]).toEqual([
      0,
      expect.stringContaining('known_hosts. Commit it.'),
    ]);
    const written = readFileSync(knownHosts(), 'utf8').trim().split('\n');
    expect(written).toEqual([line(gate), line(machine)]);
    said = '';
    expect([await run(false), said]).toEqual([
      0,
      expect.stringContaining('Every machine has a host key already'),
    ]);
  });

  it('still fetches the host key of the machine if only the bastion is in known_hosts', async () => {
    writeFileSync(knownHosts(), `${line(gate)}\n`);
    expect(await run(true)).toBe(0);
    expect(readFileSync(knownHosts(), 'utf8').trim().split('\n')).toEqual([
      line(gate),
      line(machine),
    ]);
  });

  it('fails and names the machine that it cannot reach while the bastion is not trusted', async () => {
    expect([await run(false), said]).toEqual([
      1,
      expect.stringContaining(`Not asked yet, because they are behind`),
    ]);
    expect(said).toContain(`[127.0.0.1]:${machine.port}`);
    expect(() => readFileSync(knownHosts())).toThrow('ENOENT');
  });

  describe('in an interactive terminal', () => {
    beforeEach(() => {
      vi.spyOn(process, 'stdin', 'get').mockReturnValue(terminal);
      process.stderr.isTTY = true;
      vi.stubEnv('CI', undefined);
    });
    afterEach(() => {
      process.stderr.isTTY = tty;
      vi.unstubAllEnvs();
    });

    it.each(['yes', ' YES '])(
      "writes the bastion's key after the answer %j, and asks again for the machine's key",
      async answer => {
        answers = [answer, answer];
        expect([await run(false), answers]).toEqual([0, []]);
        expect(readFileSync(knownHosts(), 'utf8').trim().split('\n')).toEqual([
          line(gate),
          line(machine),
        ]);
        expect(
          said.match(/Are these the machines' own fingerprints\? Type "yes" to trust it: /g),
        ).toHaveLength(2);
      },
    );

    it.each(['no', 'y, no', ''])('writes nothing after the answers %j', async typed => {
      answers = typed.split(', ');
      expect([await run(false), answers]).toEqual([1, []]);
      expect(said).toMatch(
        /SHA256:.+ssh-keygen -lf \/etc\/ssh\/ssh_host_ed25519_key\.pub.+Nothing was written/s,
      );
      expect(() => readFileSync(knownHosts())).toThrow('ENOENT');
    });

    it("keeps the accepted key of the bastion when the machine's key is declined", async () => {
      answers = ['yes', 'no'];
      await run(false);
      expect(readFileSync(knownHosts(), 'utf8')).toBe(`${line(gate)}\n`);
    });
  });
});

const tty = process.stderr.isTTY;
const PROMPT = /type "yes"/i;
