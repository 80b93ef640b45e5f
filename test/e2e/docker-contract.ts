import { beforeAll, expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { Machine } from './cluster.ts';

/** An image that the machine has. */
const IMAGE = 'starrocks/fe-ubuntu:3.3.18';

const service = (more = ''): string => `services:
  starrocks-fe:
    image: \${FE_IMAGE}
    container_name: starrocks-fe
    network_mode: host
    command: ["bash", "-c", "echo started; until [ -e /opt/starrocks/fe/meta/end ]; do sleep 0.1; done"]
    restart: unless-stopped
    stop_grace_period: 1s
    labels: { starrocks-ha.cluster: contract, starrocks-ha.digest: "\${FE_DIGEST}" }
    volumes: ["./data:/opt/starrocks/fe/meta", "./conf:/opt/starrocks/run/conf/fe"]
${more}`;

/**
 * Tests what the product needs of `docker` and `docker compose`. The same cases run with the sandbox's Docker and with
 * a real one, so that results of the sandbox hold on real machines.
 */
export function dockerContract(machine: () => Machine): void {
  const folder = () => machine().deployDir;
  const docker = (...args: string[]) =>
    machine().run(['docker', ...args].map(shellQuote).join(' '));
  const write = (file: string, text: string) =>
    machine().run(`printf %s ${shellQuote(text)} >${folder()}/${file}`);
  const compose = (...args: string[]) =>
    docker('compose', '--project-directory', folder(), ...args);
  const up = () => compose('up', '-d', '--no-deps', '--pull', 'never', 'starrocks-fe');
  const inspect = async (format: string) =>
    (await docker('inspect', '--format', format, 'starrocks-fe')).stdout.trim();
  const id = async (): Promise<string> =>
    JSON.parse((await docker('inspect', 'starrocks-fe')).stdout)[0].Id;
  const env = (digest: string) =>
    write('.env', `FE_IMAGE=${IMAGE}\nFE_DIGEST=${digest}\nCOMPOSE_PROJECT_NAME=contract\n`);

  beforeAll(async () => {
    await machine().run(`mkdir -p ${folder()}`);
    await write('docker-compose.yml', service());
    await env('one');
  });

  it('Docker prints the versions of the Engine and of Compose', async () => {
    expect((await docker('version', '--format', '{{.Server.Version}}')).stdout).toMatch(
      /^\d+\.\d+/,
    );
    expect((await docker('version')).code).toBe(0);
    expect((await docker('compose', 'version', '--short')).stdout).toMatch(/^v?2\.\d+/);
  });

  it('`docker inspect` fails for a container or an image that does not exist', async () => {
    expect((await docker('inspect', '--format', '{{.State.Running}}', 'starrocks-fe')).code).toBe(
      1,
    );
    expect((await docker('image', 'inspect', '--format', '{{.Id}}', 'no/such:1.0.0')).code).toBe(1);
  });

  it('`docker run` runs a script in an image that it gets by its id, and passes on its exit code', async () => {
    const image = (await docker('image', 'inspect', '--format', '{{.Id}}', IMAGE)).stdout.trim();
    const run = (script: string) =>
      docker('run', '--rm', '--network', 'none', '--entrypoint', 'bash', image, '-c', script);

    expect((await run('bash /opt/starrocks/fe/bin/show_fe_version.sh')).stdout).toMatch(
      /^Build version: 3\.3\.18$/m,
    );
    expect((await run('bash /opt/starrocks/be/bin/show_be_version.sh')).code).toBe(127);
  });

  it('`compose config` accepts a valid file and refuses one with an unknown key', async () => {
    const check = () => compose('config', '-q');
    expect((await check()).code).toBe(0);
    await write('docker-compose.yml', service('    netwrk_mode: host\n'));
    const refused = await check();
    expect([refused.code, refused.stderr]).toEqual([15, expect.stringContaining('netwrk_mode')]);
    await write('docker-compose.yml', service());
  });

  it('`compose up` starts a service with its labels and mounts, and creates missing folders', async () => {
    const started = await up();
    expect(started.code, started.stderr).toBe(0);
    expect(await inspect('{{.State.Running}}')).toBe('true');
    expect(await inspect('{{index .Config.Labels "starrocks-ha.digest"}}')).toBe('one');
    expect(await inspect('{{.Id}} {{index .Config.Labels "starrocks-ha.digest"}}')).toBe(
      `${await id()} one`,
    );
    const state =
      '{{.State.Status}} {{.State.ExitCode}} {{.State.OOMKilled}} {{.RestartCount}} {{.State.Error}}';
    const probed = await docker(
      'inspect',
      '--type',
      'container',
      '--format',
      state,
      'starrocks-fe',
    );
    expect(probed.stdout.trimEnd()).toBe('running 0 false 0');
    const mounts = (await inspect('{{range .Mounts}}{{.Destination}} {{.Source}}{{"\\n"}}{{end}}'))
      .split('\n')
      .filter(line => line !== '')
      .sort();
    expect(mounts).toEqual([
      `/opt/starrocks/fe/meta ${folder()}/data`,
      `/opt/starrocks/run/conf/fe ${folder()}/conf`,
    ]);
  });

  it('`compose up` fails for a missing file only if the service that it starts mounts it', async () => {
    const withFile = service()
      .replace('services:\n', '')
      .replaceAll('starrocks-fe', 'starrocks-be')
      .replace(
        /volumes: .*/,
        'volumes: [{ type: bind, source: /no/file, target: /file, bind: { create_host_path: false } }]',
      );
    await write('docker-compose.yml', service(withFile));

    const refused = await compose('up', '-d', '--no-deps', '--pull', 'never', 'starrocks-be');
    const started = await up();
    await write('docker-compose.yml', service());

    expect([refused.code, refused.stderr]).toEqual([
      1,
      expect.stringContaining('path does not exist: /no/file'),
    ]);
    expect(started.code, started.stderr).toBe(0);
  });

  it('`compose config` prints a resolved definition for which `up` keeps the same container', async () => {
    const before = await id();
    const printed = await docker(
      'compose',
      '--project-directory',
      folder(),
      '--env-file',
      `${folder()}/.env`,
      '-f',
      `${folder()}/docker-compose.yml`,
      'config',
    );
    expect(printed.stdout).toMatch(/^services:\n {2}starrocks-fe:\n {4}\S/m);
    await write('docker-compose.yml', printed.stdout);
    await env('of another definition');
    expect((await up()).code).toBe(0);
    expect(await id()).toBe(before);
    await write('docker-compose.yml', service());
    await env('one');
  });

  it('`docker ps` lists the container with its label, and `docker logs` shows its log', async () => {
    const fields = ['ID', 'Names', 'Image', 'Command', 'Labels', 'Mounts', 'State'];
    const format = `{${fields.map(name => `"${name}":{{json .${name}}}`)}}`;
    const { stdout } = await docker('ps', '-a', '--no-trunc', '--format', format);
    const listed = stdout
      .trim()
      .split('\n')
      .map(line => JSON.parse(line))
      .find(one => one.Names === 'starrocks-fe');
    expect(listed.ID).toBe(await id());
    expect(Object.values(listed).map(value => typeof value)).toEqual(fields.map(() => 'string'));
    const idsNamed = async (part: string) =>
      (await docker('ps', '-aq', '--no-trunc', '--filter', `name=${part}`)).stdout;
    expect([await idsNamed('starrocks-'), await idsNamed('other-')]).toEqual([
      `${await id()}\n`,
      '',
    ]);
    expect(await inspect('{{.Name}} {{.Id}} {{.State.StartedAt}}')).toMatch(
      /^\/starrocks-fe \w{64} \d{4}-\S+Z$/,
    );
    expect(listed.Labels.split(',')).toContain('starrocks-ha.cluster=contract');
    await expect
      .poll(async () => (await docker('logs', '--tail', '5', 'starrocks-fe')).stdout)
      .toContain('started');
  });

  it('`docker logs --since --until` shows only the lines between these times', async () => {
    const at = (hours: number): string => new Date(Date.now() + hours * 3_600_000).toISOString();
    const between = async (since: number, until: number) =>
      (await docker('logs', '--since', at(since), '--until', at(until), 'starrocks-fe')).stdout;
    expect([await between(-2, -1), await between(-1, 0)]).toEqual([
      '',
      expect.stringContaining('started'),
    ]);
  });

  it('`compose up --no-start` creates a container, which keeps the NUMA nodes that `docker update` gives it', async () => {
    await env('of one on a NUMA node');
    const make = () => compose('up', '--no-start', '--no-deps', '--pull', 'never', 'starrocks-fe');
    expect((await make()).code).toBe(0);
    expect([await inspect('{{.State.Running}}'), (await make()).code]).toEqual(['false', 0]);
    const before = await id();
    const refused = await docker('update', '--cpuset-mems', '99', 'starrocks-fe');
    expect([refused.code, refused.stderr]).toEqual([
      1,
      expect.stringContaining('memory nodes are not available'),
    ]);
    expect((await docker('update', '--cpuset-mems', '0', 'starrocks-fe')).code).toBe(0);
    expect((await up()).code).toBe(0);
    expect([await id(), await inspect('{{.State.Running}}')]).toEqual([before, 'true']);
    const [{ HostConfig }] = JSON.parse((await docker('inspect', 'starrocks-fe')).stdout);
    expect(HostConfig.CpusetMems).toBe('0');
    await env('one');
    expect((await up()).code).toBe(0);
  });

  it('`compose up` keeps the container when nothing changed', async () => {
    const before = [await id(), await inspect('{{.State.Running}}')];
    expect((await up()).code).toBe(0);
    expect([await id(), await inspect('{{.State.Running}}')]).toEqual(before);
  });

  it('`compose up` recreates the container when its definition changed', async () => {
    const before = await id();
    await env('two');
    expect((await up()).code).toBe(0);
    expect(await id()).not.toBe(before);
    expect(await inspect('{{index .Config.Labels "starrocks-ha.digest"}}')).toBe('two');
  });

  it('a stopped container stays stopped, and `compose up` starts the same container again', async () => {
    const before = await id();
    expect((await docker('stop', 'starrocks-fe')).code).toBe(0);
    expect(await inspect('{{.State.Running}}')).toBe('false');
    expect((await up()).code).toBe(0);
    expect([await id(), await inspect('{{.State.Running}}')]).toEqual([before, 'true']);
  });

  it('`compose up` fails for a missing image, and leaves the running container alone', async () => {
    const before = await id();
    await write(
      '.env',
      'FE_IMAGE=starrocks/fe-ubuntu:9.9.9\nFE_DIGEST=three\nCOMPOSE_PROJECT_NAME=contract\n',
    );
    expect((await up()).code).not.toBe(0);
    expect([await id(), await inspect('{{.State.Running}}')]).toEqual([before, 'true']);
  });

  it('`docker exec` runs a program in a container and returns its exit code', async () => {
    const path = '/opt/starrocks/fe/meta';
    expect(
      (await docker('exec', 'starrocks-fe', 'sh', '-c', `echo here >${path}/written`)).code,
    ).toBe(0);
    expect(
      (await machine().run(`cat ${folder()}/data/written && rm ${folder()}/data/written`)).stdout,
    ).toBe('here\n');
    expect((await docker('exec', 'starrocks-fe', 'sh', '-c', 'exit 3')).code).toBe(3);
  });

  it('`docker cp` copies a folder out of a container under another name, and fails for a missing folder', async () => {
    const fill = 'mkdir -p /opt/starrocks/fe/kept/1 && echo jar >/opt/starrocks/fe/kept/1/a.jar';
    expect((await docker('exec', 'starrocks-fe', 'sh', '-c', fill)).code).toBe(0);
    const copy = (path: string) =>
      docker('cp', `starrocks-fe:/opt/starrocks/fe/${path}`, `${folder()}/copy`);
    expect((await copy('nothing')).code).toBe(1);
    expect((await copy('kept')).code).toBe(0);
    expect(
      (await machine().run(`cat ${folder()}/copy/1/a.jar && rm -r ${folder()}/copy`)).stdout,
    ).toBe('jar\n');
  });

  it('`docker stop` keeps a container stopped whose process has just exited by itself', async () => {
    await write('data/end', '');
    expect((await docker('stop', 'starrocks-fe')).code).toBe(0);
    expect(await inspect('{{.State.Running}}')).toBe('false');
    await machine().run(`rm ${folder()}/data/end`);
    expect((await docker('start', 'starrocks-fe')).code).toBe(0);
    expect(await inspect('{{.State.Running}}')).toBe('true');
  });

  it('`docker restart` restarts the same container without recreating it', async () => {
    const data = async () => JSON.parse((await docker('inspect', 'starrocks-fe')).stdout)[0];
    const before = await data();
    expect((await docker('restart', 'starrocks-fe')).code).toBe(0);
    const after = await data();
    expect([after.Id, after.State.Running]).toEqual([before.Id, true]);
    expect(after.State.StartedAt).not.toBe(before.State.StartedAt);
  });

  it('`compose down` removes a running container, and leaves its mounted folders', async () => {
    await env('two');
    expect((await compose('down')).code).toBe(0);
    expect((await docker('inspect', 'starrocks-fe')).code).toBe(1);
    expect((await machine().run(`ls ${folder()}`)).stdout).toBe('conf\ndata\ndocker-compose.yml\n');
    expect((await up()).code).toBe(0);
  });

  it('`docker rm` removes a running container only with -f, and leaves its mounted folders', async () => {
    const isThere = async () =>
      (await docker('inspect', '--format', '{{.State.Running}}', 'starrocks-fe')).code === 0;
    expect([(await docker('rm', 'starrocks-fe')).code, await isThere()]).toEqual([1, true]);
    await docker('stop', 'starrocks-fe');
    expect([(await docker('rm', 'starrocks-fe')).code, await isThere()]).toEqual([0, false]);
    await env('two');
    await up();
    expect([(await docker('rm', '-f', 'starrocks-fe')).code, await isThere()]).toEqual([0, false]);
    expect((await machine().run(`ls ${folder()}`)).stdout).toBe('conf\ndata\ndocker-compose.yml\n');
  });
}
