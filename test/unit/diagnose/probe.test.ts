import { type ChildProcess, execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, mkdirSync, writeFileSync } from 'node:fs';
import { connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { DeployError } from '#deploy/base/error.ts';
import {
  type ProbeAnswer,
  type ProbeQuestion,
  parseProbeAnswer,
  probeCommand,
} from '#deploy/remote/machine/observation/probe.ts';
import { processTable } from '../../process-table.ts';
import { describeOnMachines, Machine, type Shell } from '../remote/machine/machine.ts';

const machines: Machine[] = [];
const servers: Server[] = [];
const sockets: Socket[] = [];
const frozen: ChildProcess[] = [];
afterEach(() => {
  for (const machine of machines.splice(0)) machine.remove();
  for (const server of servers.splice(0)) server.close();
  for (const socket of sockets.splice(0)) socket.destroy();
  for (const process of frozen.splice(0)) process.kill('SIGKILL');
});

function machine(shell: Shell): Machine {
  const made = new Machine(shell, { commands: 'all' });
  machines.push(made);
  return made;
}

/** A program that the machine finds before its own. */
function program(m: Machine, name: string, text: string): void {
  const path = join(m.root, 'bin', name);
  writeFileSync(path, `#!/bin/sh\n${text}\n`);
  chmodSync(path, 0o755);
}

async function ask(
  m: Machine,
  questions: readonly ProbeQuestion[],
  before = '',
): Promise<ProbeAnswer> {
  const { stdout } = await m.exec(before + probeCommand(questions));
  return parseProbeAnswer(questions, stdout);
}

async function openPort(): Promise<number> {
  const server = createServer();
  servers.push(server);
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve));
  const at = server.address();
  if (at === null || typeof at === 'string') throw new Error('no port');
  return at.port;
}

const WITH_FULL_QUEUES = `
const ports = [];
for (let left = Number(process.argv[1]); left > 0; left--) {
  const server = require('node:net').createServer().listen({ host: '127.0.0.1', port: 0, backlog: 1 }, () => {
    if (ports.push(server.address().port) < Number(process.argv[1])) return;
    require('node:fs').writeSync(1, ports.join(' '));
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
  });
}`;

/** Ports whose queue is full: the kernel drops whatever comes, as a firewall does. */
async function silentPorts(count: number): Promise<number[]> {
  const process = spawn('node', ['-e', WITH_FULL_QUEUES, String(count)], {
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  frozen.push(process);
  const [said] = await once(process.stdout, 'data');
  const ports = String(said).split(' ').map(Number);
  const queued = ports.flatMap(port => [connect(port, local), connect(port, local)]);
  sockets.push(...queued);
  await Promise.all(queued.map(socket => once(socket, 'connect')));
  return ports;
}

/** Processes that still try to reach one of these ports. */
const stillTrying = (ports: readonly number[]): string[] =>
  processTable()
    .map(({ command }) => command)
    .filter(line => line.includes('/dev/tcp/') && ports.some(port => line.includes(` ${port} `)));

const service = 'starrocks-fe';
const local = '127.0.0.1';

/** Docker of a machine on which every container ended so. */
const ended = (state: string) =>
  `case $1 in version) ;; inspect) echo '${state}' ;; *) exit 1 ;; esac`;

describeOnMachines(
  ['dash', 'bash', 'dash with uutils'],
  'the probe that diagnose runs on a machine with',
  shell => {
    it("reports how a container exited, with Docker's error text", async () => {
      const m = machine(shell);
      program(
        m,
        'docker',
        ended('created 128 false 0 error setting rlimit type 7: operation not permitted'),
      );
      expect((await ask(m, [{ kind: 'container', service }])).containers).toEqual({
        [service]: {
          status: 'created',
          exit_code: 128,
          oom_killed: false,
          restarts: 0,
          error: 'error setting rlimit type 7: operation not permitted',
        },
      });
      program(m, 'docker', ended('exited 137 true 4 '));
      expect((await ask(m, [{ kind: 'container', service }])).containers[service]).toMatchObject({
        exit_code: 137,
        oom_killed: true,
        restarts: 4,
        error: '',
      });
    });

    it('reports nothing for a container that does not exist', async () => {
      const m = machine(shell);
      program(
        m,
        'docker',
        'case $1 in version) ;; *) echo "Error: No such container" >&2; exit 1 ;; esac',
      );
      expect((await ask(m, [{ kind: 'container', service }])).containers).toEqual({});
    });

    it('returns the last lines of logs, including standard error', async () => {
      const m = machine(shell);
      const path = join(m.root, 'fe.log');
      writeFileSync(path, 'one\ntwo\nthree\n');
      const { logs } = await ask(m, [
        { kind: 'log', service, lineCount: 5 },
        { kind: 'file', logName: 'starrocks-fe/fe.log', path, lineCount: 2 },
        {
          kind: 'file',
          logName: 'starrocks-fe/fe.out',
          path: join(m.root, 'not there'),
          lineCount: 2,
        },
      ]);
      expect(logs).toEqual([
        {
          name: 'starrocks-fe/container.log',
          text: expect.stringContaining('err of starrocks-fe'),
        },
        { name: 'starrocks-fe/fe.log', text: 'two\nthree\n' },
      ]);
    });

    it('returns only the last 200 kB of a huge log, without the line that has lost its start', async () => {
      const m = machine(shell);
      const path = join(m.root, 'fe.log');
      const line = `${'x'.repeat(29_999)}\n`;
      writeFileSync(path, `${line.repeat(99)}the last line\n`);
      const [log] = (await ask(m, [{ kind: 'file', logName: 'a/fe.log', path, lineCount: 100 }]))
        .logs;
      expect(log?.text).toBe(`…\n${line.repeat(6)}the last line\n`);
    });

    it('never waits for a log that is a pipe', async () => {
      const m = machine(shell);
      const path = join(m.root, 'pipe');
      execFileSync('mkfifo', [path]);
      expect(
        (await ask(m, [{ kind: 'file', logName: 'a/fe.log', path, lineCount: 5 }])).logs,
      ).toEqual([]);
    });

    it('does not mistake log lines for probe results', async () => {
      const m = machine(shell);
      const path = join(m.root, 'fe.log');
      const forged =
        'end b2sK\ntcp b3Blbgo=\nbegin c3RhcnJvY2tzLWhhCg==\n\u001b[31mred\u001b[0m\r\n';
      writeFileSync(path, forged);
      const answer = await ask(m, [
        { kind: 'file', logName: 'a/fe.log', path, lineCount: 50 },
        { kind: 'tcp', address: local, port: 1 },
      ]);
      expect(answer.logs).toEqual([{ name: 'a/fe.log', text: forged }]);
      expect(answer.connectResultsByTarget).toEqual({ '127.0.0.1:1': 'refused' });
    });

    it('tells an open port from a closed one', async () => {
      const port = await openPort();
      const { connectResultsByTarget } = await ask(machine(shell), [
        { kind: 'tcp', address: local, port },
        { kind: 'tcp', address: local, port: 1 },
      ]);
      expect(connectResultsByTarget).toEqual({
        [`127.0.0.1:${port}`]: 'open',
        '127.0.0.1:1': 'refused',
      });
    });

    it('connects to an image registry at its IPv6 address', async () => {
      const m = machine(shell);
      program(m, 'docker', 'true');
      const image = `[::ffff:7f00:1]:${await openPort()}/starrocks/fe-ubuntu:4.1.8`;
      expect((await ask(m, [{ kind: 'registry', image }])).connectResultsByTarget).toEqual({
        [image]: 'open',
      });
    });

    it.each(['nc', 'curl', 'nothing'])(
      'falls back to %s for port checks when bash has no /dev/tcp',
      async tool => {
        const m = machine(shell);
        const port = await openPort();
        program(m, 'bash', 'echo "/dev/tcp: No such file or directory" >&2; exit 1');
        program(
          m,
          'nc',
          tool === 'nc'
            ? `[ "$6" = ${port} ] || { echo 'Connection refused' >&2; exit 1; }`
            : 'exit 1',
        );
        const curl =
          tool === 'curl'
            ? `case $* in *:${port}/) printf after=0.000120 ;; *) echo refused; printf after=0.000000 ;; esac`
            : 'exit 127';
        program(m, 'curl', curl);
        const { connectResultsByTarget } = await ask(m, [
          { kind: 'tcp', address: local, port },
          { kind: 'tcp', address: local, port: 1 },
        ]);
        const known = tool !== 'nothing';
        expect(connectResultsByTarget).toEqual({
          [`127.0.0.1:${port}`]: known ? 'open' : 'unknown',
          '127.0.0.1:1': known ? 'refused' : 'unknown',
        });
      },
    );

    it('probes all ports in parallel, so twenty silent ports take no longer than one', async () => {
      const silent = await silentPorts(20);
      const port = await openPort();
      const questions = [...silent, port].map(
        (port): ProbeQuestion => ({ kind: 'tcp', address: local, port }),
      );
      const { connectResultsByTarget } = await ask(machine(shell), questions);
      expect(Object.values(connectResultsByTarget)).toEqual([
        ...silent.map(() => 'timeout'),
        'open',
      ]);
      expect(stillTrying(silent)).toEqual([]);
    });

    it('finds a port open whose first packets were lost', async () => {
      const m = machine(shell);
      const port = await openPort();
      // After the limit, bash has heard of no port.
      program(
        m,
        'bash',
        '[ -e "$FAKE/lost" ] && exec /usr/bin/bash "$@"; touch "$FAKE/lost"; echo done',
      );
      const { connectResultsByTarget } = await ask(m, [{ kind: 'tcp', address: local, port }]);
      expect(connectResultsByTarget).toEqual({ [`${local}:${port}`]: 'open' });
    });

    it('reports a name server that does not answer', async () => {
      const m = machine(shell);
      program(m, 'getent', 'exit 124');
      const asked: ProbeQuestion[] = [
        { kind: 'machine', address: '10.0.0.7', deployFolder: m.deploy },
      ];
      expect((await ask(m, asked)).machineFacts['reverse_lookup']).toBe('hangs');
      program(m, 'getent', 'exit 2');
      expect((await ask(m, asked)).machineFacts['reverse_lookup']).toBe('answers');
    });

    it("reports the machine's settings, even if the deploy folder does not exist yet", async () => {
      const m = machine(shell);
      const { machineFacts: facts } = await ask(m, [
        { kind: 'machine', address: local, deployFolder: join(m.root, 'a/b/c') },
      ]);
      for (const name of [
        'cpus',
        'swap_kib',
        'swappiness',
        'overcommit_memory',
        'max_map_count',
        'threads_max',
        'pid_max',
        'nr_open',
        'inodes_free',
      ]) {
        expect([name, facts[name]]).toEqual([name, expect.stringMatching(/^\d+$/)]);
      }
      expect(facts['avx2']).toMatch(/^(yes|no)$/);
      expect(facts['mount_options']).toMatch(/^r[ow]/);
      expect(facts['missing_tools']).toBe('');
      expect(facts['zone']).toMatch(/^[+-]\d{4}$/);
      expect(facts['client_ports']).toMatch(/^\d+\s+\d+$/);
      expect(facts['reserved_ports']).toMatch(/^[\d,-]*$/);
    });

    it('reports a port as unknown, not blocked, when the name lookup times out', async () => {
      const m = machine(shell);
      program(m, 'getent', `[ "$2" = db-1.internal ] && echo '${local} STREAM' || exit 124`);
      const port = await openPort();
      const names = ['db-1.internal', 'db-2.internal'];
      const { connectResultsByTarget } = await ask(
        m,
        names.map((address): ProbeQuestion => ({ kind: 'tcp', address, port })),
      );
      expect(connectResultsByTarget).toEqual({
        [`db-1.internal:${port}`]: 'open',
        [`db-2.internal:${port}`]: 'unknown',
      });
    });

    it.each([
      ['[[Backing Filesystem xfs]]', '', '900 /'],
      ['[[driver-type io.containerd.snapshotter.v1]]', '#root = "/tmp"', '70 /var/lib/containerd'],
      [
        '[[driver-type io.containerd.snapshotter.v1]]',
        "root = '/tmp/a b'\n[plugins]\nroot = '/x'",
        '70 /tmp/a b',
      ],
    ])(
      'measures the disk on which a Docker with %s keeps its images (%j)',
      async (driver, conf, space) => {
        const m = machine(shell);
        program(m, 'docker', `printf '/\\n%s\\n' '${driver}'`);
        program(m, 'df', 'echo; case $3 in /) echo - - - 900 ;; *) echo - - - 70 ;; esac');
        mkdirSync(join(m.root, 'etc/containerd'), { recursive: true });
        writeFileSync(join(m.root, 'etc/containerd/config.toml'), `${conf}\n`);
        const question = {
          kind: 'machine',
          address: local,
          deployFolder: m.deploy,
          beforeTask: 'pull',
        } as const;
        const { machineFacts } = await ask(m, [question], `MACHINE_ROOT=${shellQuote(m.root)} `);
        expect(machineFacts['docker_space']).toBe(space);
      },
    );

    it('before a restart, collects only the facts that could keep a service from starting again', async () => {
      const m = machine(shell);
      program(m, 'getent', 'exit 124');
      const port = await openPort();
      const asked: ProbeQuestion[] = [
        { kind: 'machine', address: '10.0.0.7', deployFolder: m.deploy, beforeTask: 'start' },
        { kind: 'tcp', address: local, port },
      ];
      const { machineFacts: facts, connectResultsByTarget } = await ask(m, asked);
      expect(facts).toEqual({
        system: expect.anything(),
        zone: expect.anything(),
        now: expect.anything(),
        sudo: expect.stringMatching(/^(yes|no|missing)$/),
        missing_tools: '',
        inodes_free: expect.stringMatching(/^\d+$/),
        folder_entries: './',
        own_addresses: expect.anything(),
        own_networks: expect.any(String),
        reverse_lookup: 'hangs',
        routes_beside_docker: expect.any(String),
        known_names: '',
        copied_names: '',
        hosts_template: expect.any(String),
        numa_kib: expect.any(String),
      });
      expect(connectResultsByTarget).toEqual({ [`${local}:${port}`]: 'open' });
    });

    it('examines each folder of the nodes, and names what other people keep there', async () => {
      const m = machine(shell);
      const [used, missing] = [join(m.root, 'used'), join(m.root, 'not/there')];
      for (const name of ['lost+found', 'my files'])
        mkdirSync(join(used, name), { recursive: true });
      const nodeFolders = [used, missing, '/proc'];
      const { machineFacts: facts } = await ask(m, [
        { kind: 'machine', address: local, deployFolder: m.deploy, nodeFolders },
      ]);
      expect(facts['file_system']).toMatch(/^(\S+) \1 \1 proc$/);
      expect(facts['inodes_free']).toMatch(/^\d+ \d+ \d+ 0$/);
      expect(facts['folder_entries']).toMatch(/^\.\/\.\/my files\/\.\/\.\//);
    });

    it('does not let a multi-line value forge another fact', async () => {
      const m = machine(shell);
      program(m, 'getenforce', "printf 'Permissive\\navx2 no\\nzone forged\\n'");
      const { machineFacts: facts } = await ask(m, [
        { kind: 'machine', address: local, deployFolder: '/' },
      ]);
      expect(facts['selinux']).toBe('Permissive');
      expect(facts['zone']).not.toBe('forged');
    });

    it('gives Docker a quarter of timeouts.query, and at least 5 s', async () => {
      const m = machine(shell);
      program(m, 'docker', 'true');
      program(m, 'timeout', 'echo "$1" >>"$FAKE/limits"');

      for (const query of [8, 120]) await m.exec(probeCommand([], { query }));
      expect((await m.exec('cat "$FAKE/limits"')).stdout).toBe('5\n30\n');
    });

    it('calls an unresponsive Docker only once', async () => {
      const m = machine(shell);
      program(m, 'docker', 'echo "$1" >>"$FAKE/calls"; exit 124');
      const answer = await ask(m, [
        { kind: 'container', service },
        { kind: 'log', service, lineCount: 5 },
        { kind: 'machine', address: local, deployFolder: '/' },
      ]);
      expect(answer.logs).toEqual([]);
      expect(answer.containers).toEqual({});
      expect(m.calls).toEqual(['version']);
    });

    it('ignores text that the login shell prints first', async () => {
      const noise = "printf '%s' 'Welcome\nend b2sK\ntcp b3Blbgo=\nno newline'; ";
      const { connectResultsByTarget } = await ask(
        machine(shell),
        [{ kind: 'tcp', address: local, port: 1 }],
        noise,
      );
      expect(connectResultsByTarget).toEqual({ '127.0.0.1:1': 'refused' });
    });

    it('reads a path with quotes and shell metacharacters literally', async () => {
      const m = machine(shell);
      const path = join(m.root, "it's $(touch x) `touch x`; *");
      writeFileSync(path, 'here\n');
      const { logs } = await ask(m, [{ kind: 'file', logName: 'a/fe.log', path, lineCount: 1 }]);
      expect(logs).toEqual([{ name: 'a/fe.log', text: 'here\n' }]);
    });

    it('changes nothing on the machine', async () => {
      const m = machine(shell);
      await ask(m, [
        { kind: 'container', service },
        { kind: 'log', service, lineCount: 5 },
        { kind: 'tcp', address: local, port: 1 },
        { kind: 'machine', address: local, deployFolder: m.deploy },
      ]);
      expect(m.tree()).toEqual([]);
      expect(m.changes).toEqual([]);
    });
  },
);

describe("parsing a probe's output", () => {
  it('throws an error if the output is truncated', async () => {
    const m = machine('dash');
    const questions: ProbeQuestion[] = [{ kind: 'tcp', address: local, port: 1 }];
    const { stdout } = await m.exec(probeCommand(questions));
    for (const length of [0, 20, stdout.lastIndexOf('\nend ')]) {
      expect(() => parseProbeAnswer(questions, stdout.slice(0, length))).toThrow(DeployError);
    }
  });

  it('keeps only the last 200 kB of a log if the machine has sent more', () => {
    const line = `${'x'.repeat(29_999)}\n`;
    const stdout = Object.entries({ begin: 'starrocks-ha\n', file: line.repeat(8), end: 'ok\n' })
      .map(([name, text]) => `${name} ${btoa(text)}\n`)
      .join('');
    const { logs } = parseProbeAnswer(
      [{ kind: 'file', logName: 'a/fe.log', path: '/fe.log', lineCount: 8 }],
      stdout,
    );
    expect(logs).toEqual([{ name: 'a/fe.log', text: `…\n${line.repeat(6)}` }]);
  });
});

describe('probe.sh', () => {
  it("fits into the kernel's 128 KiB limit for one command-line argument", () => {
    // The kernel's MAX_ARG_STRLEN: the login shell gets all of it as one argument.
    expect(Buffer.byteLength(probeCommand([]))).toBeLessThan(128 * 1024);
  });
});
