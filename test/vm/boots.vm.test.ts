import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { parseDocument } from 'yaml';
import { dialogue } from '../e2e/dialogue.ts';
import { imageOf } from '../lab/starrocks-images.ts';
import { program } from '../program.ts';
import { PATIENTLY, privateKeyOfVms, startVmNetwork, VirtualMachine } from './virtual-machine.ts';

/** The life of one real machine, with `deploy_dir` on a `nofail` disk. The tests build on one another. */
const VERSION = '4.1.8';
const home = mkdtempSync(join(tmpdir(), 'vm-story-'));
const folder = join(home, 'analytics');
const vm = new VirtualMachine(1, home);

async function command(words: readonly string[], answers = {}, cwd = folder) {
  const env = { HOME: home, SSH_PRIVATE_KEY: privateKeyOfVms() };
  const { code, text } = await dialogue([process.execPath, ...program(), ...words], answers, {
    cwd,
    env,
  });
  return { code, text: stripVTControlCharacters(text).replace(/\s+/g, ' ') };
}

async function succeeds(...given: Parameters<typeof command>): Promise<string> {
  const { code, text } = await command(...given);
  expect(code, text.slice(-3000)).toBe(0);
  return text;
}

const running = async () => (await vm.run("docker ps --format '{{.Names}}' | sort")).split('\n');
const ofNodes = (field: string) =>
  vm.run(`docker inspect --format '{{.State.${field}}}' starrocks-be starrocks-fe`);
const startUnit = () =>
  vm.run('systemctl show starrocks-ha-start -p ActiveState -p NRestarts -p ExecMainCode');
const startUnitEnds = () =>
  expect.poll(startUnit, PATIENTLY).toMatch(/(?=.*=inactive)(?=.*ExecMainCode=1)/s);

async function comesBackWithItsRow(): Promise<void> {
  await startUnitEnds();
  await vi.waitFor(() => succeeds(['status']), PATIENTLY);
  expect(
    await succeeds(['sql', 'SELECT COUNT(DISTINCT id) AS found FROM d.t WHERE id <= 4711']),
  ).toMatch(/found\W+1\b/);
}

async function waitsWithoutItsDisk(): Promise<void> {
  await expect.poll(startUnit, PATIENTLY).toMatch(/NRestarts=[1-9]/);
  expect(await running()).toEqual(['bystander']);
  expect(await vm.run('find /data -type f')).toBe('');
  expect(await vm.run('systemctl is-active starrocks-ha-stop')).toBe('active');

  for (const words of [['status'], ['diagnose'], ['doctor'], ['deploy', '--yes']]) {
    const { code, text } = await command([...words, '--details']);
    expect(code, text).not.toBe(0);
    expect(text).toContain('that is not mounted');
    expect(text).not.toMatch(
      /on purpose|Somebody stopped|bug in this tool|bootstraps? the cluster/,
    );
  }
  expect((await command(['diagnose', '--json'])).text).toContain('D_NOT_MOUNTED');
}

beforeAll(async () => {
  writeFileSync(join(home, '.gitconfig'), '[user]\nname = ada\nemail = ada@example.org\n');
  await startVmNetwork();
  await vm.boot();
});

afterAll(async () => {
  await vm.cutPower();
  rmSync(home, { recursive: true, force: true });
});

it("a bare Debian 13 becomes the README's first cluster", async () => {
  const answers = {
    'Addresses of its machines': vm.address,
    'own fingerprint': 'yes',
    'SSH user [root]': 'admin',
    'Folder for the data': '/data/starrocks',
    'Who loads data?': '',
    'Write them?': '',
  };
  await succeeds(['init', 'analytics'], answers, home);
  const document = parseDocument(readFileSync(join(folder, 'cluster.yaml'), 'utf8'));
  document.setIn(['starrocks', 'version'], VERSION);
  document.setIn(['starrocks', 'password'], false);
  document.setIn(['defaults', 'resources', 'memory'], '4G');
  document.set('timeouts', { query: 120, ssh: 60 });
  writeFileSync(join(folder, 'cluster.yaml'), document.toString());

  // No registry is in reach, so the images arrive between the preparation and the deploy.
  const { text } = await command(['deploy'], { 'as root?': 'y', 'commit?': '', 'Do this?': 'n' });
  expect(text).toMatch(/live-restore.*systemd units/);
  await vm.importStandIn(VERSION);
  await succeeds(['deploy'], { 'as root?': 'n', 'commit?': '', 'Do this?': 'y' });
  expect(await succeeds(['doctor', '--details'])).not.toContain('systemd units');

  await succeeds([
    'sql',
    'CREATE DATABASE d; CREATE TABLE d.t (id BIGINT) PROPERTIES ("replication_num" = "1"); INSERT INTO d.t VALUES (4711)',
  ]);
  // Under the name of StarRocks' image, it would count as a foreign FE.
  await vm.run(`docker tag ${imageOf('fe', VERSION)} bystander`);
  await vm.run(
    "docker run -d --name bystander --network none --restart always bystander bash -c 'trap exit TERM; sleep 1d & wait'",
  );
});

it('a restart of Docker or of the units stops no node', async () => {
  const processes = await ofNodes('Pid');
  await vm.run('systemctl restart docker starrocks-ha-stop starrocks-ha-start');
  expect(await ofNodes('Pid')).toBe(processes);
});

it('a shutdown stops the nodes before Docker, the network and the disk', async () => {
  await vm.shutDown();
  const [, afterwards = ''] = stripVTControlCharacters(vm.console).split(
    /Stopped starrocks-ha-stop/,
  );
  for (const step of [
    'Stopping docker',
    'Stopping systemd-networkd.service',
    'Unmounting data.mount',
  ])
    expect(afterwards, vm.console).toContain(step);
  expect(afterwards).not.toMatch(/Waiting for process.*node/);
});

it('without the disk, the stopped nodes wait, and every command names the disk', async () => {
  await vm.boot('absent');
  // After five minutes, the start unit tries the nodes without their disk, which changes their exit codes.
  expect(await ofNodes('ExitCode')).toMatch(/^0\n(0|143)$/);
  await waitsWithoutItsDisk();
});

it('the nodes start by themselves when the disk comes late', async () => {
  await vm.attachDataDisk();
  await comesBackWithItsRow();
});

it('after a power cut, they wait for a late disk too', async () => {
  // The stand-in does not flush its files, as StarRocks does.
  await vm.run('sync');
  await vm.cutPower();
  await vm.boot('absent');
  await waitsWithoutItsDisk();
  await vm.attachDataDisk();
  await comesBackWithItsRow();
});

it('nodes that a person has stopped stay stopped after a boot, until `start`', async () => {
  await succeeds(['stop', '--yes', '--reason', 'test']);
  await vm.shutDown();
  await vm.boot();
  await startUnitEnds();
  expect(await running()).toEqual(['bystander']);

  await succeeds(['start', '--yes', '--reason', 'test']);
  await comesBackWithItsRow();
});
