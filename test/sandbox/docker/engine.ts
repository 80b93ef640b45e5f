import { execFile } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer, type Server, type Socket } from 'node:net';
import { isAbsolute, join } from 'node:path';
import { configText, DockerError, type Rendered, readCompose } from './compose-file.ts';
import { Container, containerRoot, type Surroundings } from './container.ts';

export interface EngineOptions {
  /** The host's folder. */
  readonly folder: string;
  /** The address where the sandbox's `docker` finds the engine. */
  readonly address: string;
  readonly port: number;
  /** Returns the content that a registry has under this reference now, as the name of a usual image; null if it has none. */
  readonly published: (reference: string) => string | null;
  /** Creates a container's root from such content. */
  readonly unpack: (content: string, root: string) => Promise<void>;
  readonly entrypoint: (image: string) => readonly string[];
  readonly env: (root: string) => Readonly<Record<string, string>>;
  readonly started: Surroundings['started'];
}

interface PulledImage {
  readonly id: string;
  readonly content: string;
}

interface Answer {
  readonly code: number;
  readonly stdout: string;
  readonly stderr: string;
}

const ok = (stdout = ''): Answer => ({ code: 0, stdout, stderr: '' });

/**
 * A Docker Engine that runs processes instead of containers. It knows only the commands that the product's host scripts
 * use.
 */
export class Engine {
  readonly #options: EngineOptions;
  readonly #containers = new Map<string, Container>();
  /** By reference and by id. An image stays when its tag moves to another one. */
  readonly #pulled = new Map<string, PulledImage>();
  /** Settings of docker with which images were pulled. */
  readonly logins = new Set<string>();
  #server: Server | null = null;

  constructor(options: EngineOptions) {
    this.#options = options;
  }

  get containers(): readonly Container[] {
    return [...this.#containers.values()];
  }

  /** Starts to answer on its socket, and restarts the containers that ran before a power loss, as Docker does. */
  async start(): Promise<void> {
    const server = createServer(socket => {
      let asked = '';
      socket.on('data', chunk => {
        asked += chunk;
        const question = readQuestion(asked);
        if (question === null) return;
        asked = '';
        if (question.args[1] === '--follow') return this.#follow(question.args.slice(2), socket);
        void this.docker(question.args, question.cwd).then(({ code, stdout, stderr }) =>
          socket.end(
            `${code} ${Buffer.byteLength(stderr)} ${Buffer.byteLength(stdout)}\n${stderr}${stdout}`,
          ),
        );
      });
      socket.on('error', () => undefined);
    });
    this.#server = server;
    const { address, port } = this.#options;
    await new Promise<void>((resolve, reject) =>
      server.once('error', reject).listen(port, address, resolve),
    );
    for (const container of this.#unlessStopped) container.start();
    this.#unlessStopped = [];
  }

  #unlessStopped: Container[] = [];

  /** Plays a power loss. */
  async halt(): Promise<void> {
    this.#unlessStopped = this.containers.filter(
      one => one.status === 'running' || one.status === 'restarting',
    );
    this.#server?.close();
    this.#server = null;
    await Promise.all(this.containers.map(container => container.kill()));
  }

  /** Ends and removes every container. */
  async clear(): Promise<void> {
    await Promise.all(this.containers.map(container => container.kill()));
    this.#containers.clear();
  }

  async docker(args: readonly string[], cwd: string): Promise<Answer> {
    try {
      return await this.#command(args, cwd);
    } catch (error) {
      if (error instanceof DockerError)
        return { code: error.code, stdout: '', stderr: `${error.message}\n` };
      return {
        code: 125,
        stdout: '',
        stderr: `Error response from daemon: ${error instanceof Error ? error.message : error}\n`,
      };
    }
  }

  async #command(args: readonly string[], cwd: string): Promise<Answer> {
    const [command, ...rest] = args;
    switch (command) {
      case '--config':
        this.logins.add(readFileSync(join(rest[0] ?? '', 'config.json'), 'utf8'));
        return this.#command(rest.slice(1), cwd);
      case 'update':
        return this.#update(rest);
      case 'version':
        return ok(
          rest.length === 0
            ? 'Client: 28.5.2\nServer: 28.5.2\n'
            : only(rest, ['--format', '{{.Server.Version}}'], '28.5.2\n'),
        );
      case 'ps':
        if (rest[0] === '-aq') return ok(this.#ids(rest));
        return ok(
          only(rest.slice(0, -1), ['-a', '--no-trunc', '--format'], this.#list(rest.at(-1) ?? '')),
        );
      case 'inspect':
        return this.#inspect(rest);
      case 'image':
        return this.#imageInspect(rest);
      case 'pull':
        return this.#pull(rest);
      case 'run':
        return this.#runOnce(rest);
      case 'stop':
        return this.#each(rest, container => container.stop());
      case 'restart':
        return this.#each(rest, async container => {
          await container.stop();
          container.start();
        });
      case 'rm':
        if (rest[0] !== '-f') return this.#each(rest, container => this.#remove(container));
        return this.#each(rest.slice(1), async container => {
          await container.kill();
          this.#remove(container);
        });
      case 'start':
        return this.#each(rest, container => container.start());
      case 'exec':
        return rest[0] === '-i' ? this.#exec(rest.slice(2), rest[1]) : this.#exec(rest);
      case 'cp':
        return this.#copy(rest);
      case 'logs':
        return this.#logs(rest);
      case 'compose':
        return this.#compose(rest, cwd);
      default:
        throw new DockerError(`docker: '${command}' is not a docker command of the sandbox.`);
    }
  }

  #named(name: string): Container {
    const container =
      this.#containers.get(name) ?? this.containers.find(({ id }) => id.startsWith(name));
    if (container === undefined)
      throw new DockerError(`Error response from daemon: No such container: ${name}`);
    return container;
  }

  async #each(
    names: readonly string[],
    work: (container: Container) => void | Promise<void>,
  ): Promise<Answer> {
    for (const name of names) await work(this.#named(name));
    return ok(names.map(name => `${name}\n`).join(''));
  }

  /** The sandbox plays machines with one NUMA node. */
  #update([flag, nodes = '', name = '']: readonly string[]): Answer {
    if (flag !== '--cpuset-mems') throw new DockerError(`unknown flag: ${flag}`);
    if (nodes !== '0')
      throw new DockerError(
        `Error response from daemon: Requested memory nodes are not available - requested ${nodes}, available: 0`,
      );
    this.#named(name).memoryNodes = nodes;
    return ok(`${name}\n`);
  }

  #remove({ status, service: { container } }: Container): void {
    if (status === 'running') {
      throw new DockerError(
        `Error response from daemon: cannot remove container "${container}": container is running: stop the container before removing or force remove`,
      );
    }
    this.#containers.delete(container);
  }

  #ids(args: readonly string[]): string {
    const part = /^name=([\w-]+)$/.exec(args[3] ?? '')?.[1];
    const found = this.containers.filter(({ service }) => service.container.includes(part ?? ''));
    const filter = part === undefined ? [] : ['--filter', `name=${part}`];
    return only(args, ['-aq', '--no-trunc', ...filter], found.map(({ id }) => `${id}\n`).join(''));
  }

  /** @param format has `{{json .FIELD}}`, or `{{json .}}` as earlier versions of the program do */
  #list(format: string): string {
    const rows = this.containers.map(
      ({ id, service, status }): Readonly<Record<string, string>> => ({
        Command: JSON.stringify(service.command.join(' ')),
        ID: id,
        Image: service.image,
        Labels: Object.entries(service.labels)
          .map(([key, value]) => `${key}=${value}`)
          .join(','),
        Mounts: service.mounts.map(({ source }) => source).join(','),
        Names: service.container,
        State: status,
      }),
    );

    const lineOf = (row: (typeof rows)[number]): string =>
      format.replace(/\{\{(.*?)\}\}/g, (action, text: string) => {
        const value = text === 'json .' ? row : row[text.replace(/^json \./, '')];
        if (value === undefined)
          throw new DockerError(`template parsing error: the sandbox does not know ${action}`);
        return JSON.stringify(value);
      });
    return rows.map(row => `${lineOf(row)}\n`).join('');
  }

  #inspect(args: readonly string[]): Answer {
    const words = args[0] === '--type' && args[1] === 'container' ? args.slice(2) : args;
    const format = words[0] === '--format' ? words[1] : undefined;
    const names = format === undefined ? words : words.slice(2);
    const found = names.flatMap(
      name => this.#containers.get(name) ?? this.containers.filter(({ id }) => id === name),
    );
    const missing = names.length === found.length ? '' : `Error: No such object: ${names[0]}\n`;
    const stdout =
      format === undefined
        ? `${JSON.stringify(found.map(data), null, 4)}\n`
        : found.map(container => `${formatted(format, container)}\n`).join('');
    return { code: missing === '' ? 0 : 1, stdout, stderr: missing };
  }

  #imageInspect(args: readonly string[]): Answer {
    only(args.slice(0, 3), ['inspect', '--format', '{{.Id}}'], '');
    const images = args.slice(3);
    const missing = images.filter(image => !this.#pulled.has(image));
    return {
      code: missing.length === 0 ? 0 : 1,
      stdout: images
        .flatMap(image => (missing.includes(image) ? [] : [`${this.#image(image).id}\n`]))
        .join(''),
      stderr: missing
        .map(image => `Error response from daemon: No such image: ${image}\n`)
        .join(''),
    };
  }

  #pull(args: readonly string[]): Answer {
    const image = one(args.filter(word => word !== '--quiet'));
    const content = this.#options.published(image);
    if (content === null) {
      throw new DockerError(
        `Error response from daemon: manifest for ${image} not found: manifest unknown`,
      );
    }
    const pulled = { id: imageId(image === content ? image : `${image} ${content}`), content };
    this.#pulled.set(image, pulled).set(pulled.id, pulled);
    return ok(`${image}\n`);
  }

  #image(name: string): PulledImage {
    const image = this.#pulled.get(name);
    if (image === undefined)
      throw new DockerError(`Error response from daemon: No such image: ${name}`, 125);
    return image;
  }

  /** Runs a script in a container without network and mounts, which is removed afterwards. */
  async #runOnce(args: readonly string[]): Promise<Answer> {
    const [name = '', , script = ''] = args.slice(5);
    only(args, ['--rm', '--network', 'none', '--entrypoint', 'bash', name, '-c', script], '');
    const { content } = this.#image(name);

    const root = mkdtempSync(join(this.#options.folder, 'run-'));
    try {
      await this.#options.unpack(content, root);
      const words = ['-c', script.replaceAll('/opt/starrocks', root)];
      return await new Promise(resolve =>
        execFile(
          'bash',
          words,
          { cwd: root, env: this.#options.env(root) },
          (error, stdout, stderr) =>
            resolve({ code: error === null ? 0 : Number(error.code ?? 137), stdout, stderr }),
        ),
      );
    } finally {
      rmSync(root, { recursive: true });
    }
  }

  async #exec([name = '', ...words]: readonly string[], input = ''): Promise<Answer> {
    const container = this.#named(name);
    if (container.status === 'running') return container.exec(words, input);
    throw new DockerError(`Error response from daemon: container ${container.id} is not running`);
  }

  /** Out of a container only. */
  #copy([from = '', to = '']: readonly string[]): Answer {
    const [, name = '', path = ''] = /^([^:]+):(.+)$/.exec(from) ?? [];
    const source = this.#named(name).pathOf(path);
    if (!existsSync(source))
      throw new DockerError(`Error response from daemon: Could not find the file ${path}`);
    cpSync(source, to, { recursive: true, verbatimSymlinks: true });
    return ok();
  }

  /** `docker logs --follow --timestamps --tail|--since VALUE NAME` ends with the container. */
  #follow([, from = '', value = '', name = '']: readonly string[], socket: Socket): void {
    const container = this.#containers.get(name);
    if (container === undefined) {
      const complaint = `Error response from daemon: No such container: ${name}\n`;
      return void socket.end(`1 ${Buffer.byteLength(complaint)} 0\n${complaint}`);
    }
    socket.write('0 0 endless\n');
    const end = () => void socket.end();
    const leave = container.lines.follow(from, value, text => void socket.write(text), end);
    socket.once('close', leave);
    if (container.status !== 'running') end();
  }

  #logs(args: readonly string[]): Answer {
    if (args[0] === '--since' && args[2] === '--until')
      return ok(this.#named(args[4] ?? '').lines.between(args[1] ?? '', args[3] ?? ''));
    const [flag, lines, name = ''] = args;
    if (flag !== '--tail') throw new DockerError('unknown flag');
    return ok(`${this.#named(name).log.trimEnd().split('\n').slice(-Number(lines)).join('\n')}\n`);
  }

  async #compose(args: readonly string[], cwd: string): Promise<Answer> {
    const words = [...args];
    if (words[0] === 'version') return ok('2.40.3\n');
    let folder = cwd;
    if (words[0] === '--project-directory') {
      folder = words[1] ?? cwd;
      words.splice(0, 2);
    }
    if (!isAbsolute(folder)) folder = join(cwd, folder);
    const files: { compose?: string; env?: string } = {};
    for (const [flag, kind] of [['--env-file', 'env'] as const, ['-f', 'compose'] as const]) {
      if (words[0] !== flag) continue;
      files[kind] = words[1] ?? '';
      words.splice(0, 2);
    }
    const services = readCompose(folder, files);
    const [verb, ...rest] = words;
    if (verb === 'config')
      return ok(rest.length === 0 ? configText(services) : only(rest, ['-q'], ''));
    const names = rest.filter(word => !word.startsWith('-') && word !== 'never');
    const flags = rest.filter(word => word.startsWith('-'));
    const chosen = names.length === 0 ? services : names.map(name => wanted(services, name));
    if (verb === 'up') {
      const strange = flags.find(
        flag => !['-d', '--no-start', '--no-deps', '--pull', '--force-recreate'].includes(flag),
      );
      if (strange !== undefined || flags.includes('-d') === flags.includes('--no-start'))
        throw new DockerError(`unknown flag: ${strange ?? 'up without -d'}`);
      for (const service of chosen) {
        const container = await this.#up(
          service,
          flags.includes('--pull'),
          flags.includes('--force-recreate'),
        );
        if (flags.includes('-d')) container.start();
      }
      return ok();
    }
    if (verb === 'stop' || verb === 'down') {
      const containers = chosen.flatMap(service => this.#containers.get(service.container) ?? []);
      await Promise.all(containers.map(container => container.stop()));
      if (verb === 'down') for (const container of containers) this.#remove(container);
      return ok();
    }
    throw new DockerError(`unknown docker command: "compose ${verb}"`);
  }

  async #up(service: Rendered, neverPull: boolean, anew: boolean): Promise<Container> {
    if (!this.#pulled.has(service.image)) {
      if (neverPull)
        throw new DockerError(`Error response from daemon: No such image: ${service.image}`);
      this.#pull([service.image]);
    }
    const there = this.#containers.get(service.container);
    const { id, content } = this.#image(service.image);
    if (!anew && there?.service.definition === service.definition && there.imageId === id)
      return there;
    const missing = service.mounts.find(
      ({ source, mustExist }) => mustExist && !existsSync(source),
    );
    if (missing !== undefined)
      throw new DockerError(
        `invalid mount config for type "bind": bind source path does not exist: ${missing.source}`,
      );
    await there?.stop();
    const root = containerRoot(this.#options.folder, service.container);
    rmSync(root, { recursive: true, force: true });
    mkdirSync(root, { recursive: true });
    await this.#options.unpack(content, root);
    const { env, entrypoint, started } = this.#options;
    const around = { root, env: env(root), entrypoint: entrypoint(content), started };
    const container = new Container(service, id, around);
    this.#containers.set(service.container, container);
    return container;
  }
}

/**
 * Reads a question: the number of arguments, the folder, the arguments, each with a NUL at its end. Returns null until
 * all of it has arrived.
 */
function readQuestion(
  text: string,
): { readonly args: readonly string[]; readonly cwd: string } | null {
  const [count, cwd, ...args] = text.split('\0').slice(0, -1);
  return cwd === undefined || args.length < Number(count) ? null : { cwd, args };
}

const one = (words: readonly string[]): string => {
  if (words.length !== 1 || words[0] === undefined || words[0].startsWith('-'))
    throw new DockerError(`unknown arguments: ${words.join(' ')}`);
  return words[0];
};

/** Returns the answer if the words are exactly as expected, and throws otherwise: the sandbox guesses nothing. */
function only(words: readonly string[], expected: readonly string[], answer: string): string {
  if (words.join('\0') !== expected.join('\0'))
    throw new DockerError(`unknown arguments: ${words.join(' ')}`);
  return answer;
}

function wanted(services: readonly Rendered[], name: string): Rendered {
  const service = services.find(candidate => candidate.name === name);
  if (service === undefined) throw new DockerError(`no such service: ${name}`);
  return service;
}

const imageId = (image: string): string =>
  `sha256:${createHash('sha256').update(image).digest('hex')}`;

const data = (container: Container) => ({
  Id: container.id,
  Name: `/${container.service.container}`,
  Image: container.imageId,
  RestartCount: container.restarts,
  Config: {
    Image: container.service.image,
    Labels: container.service.labels,
    Env: Object.entries(container.service.env).map(([name, value]) => `${name}=${value}`),
  },
  HostConfig: { CpusetMems: container.memoryNodes },
  State: {
    Status: container.status,
    Running: container.status === 'running',
    Pid: container.pid,
    ExitCode: container.exitCode,
    StartedAt: container.startedAt,
    ...(container.health === 'none' ? {} : { Health: { Status: container.health } }),
  },
  Mounts: container.service.mounts.map(({ source, target, readOnly }) => ({
    Type: 'bind',
    Source: source,
    Destination: target,
    RW: !readOnly,
  })),
});

function formatted(format: string, container: Container): string {
  const { Name, State, Config, Mounts } = data(container);
  switch (format) {
    case '{{.Name}} {{.Id}} {{.State.StartedAt}}':
      return `${Name} ${container.id} ${State.StartedAt}`;
    case '{{.State.StartedAt}}':
      return State.StartedAt;
    case '{{.State.Running}} {{.Name}} {{.HostsPath}}':
      return `${State.Running} ${Name} ${container.pathOf('/etc/hosts')}`;
    case '{{.State.Running}}':
      return String(State.Running);
    case '{{index .Config.Labels "starrocks-ha.digest"}}':
      return Config.Labels['starrocks-ha.digest'] ?? '';
    case '{{.State.Status}} {{.State.ExitCode}} {{.State.OOMKilled}} {{.RestartCount}} {{.State.Error}}':
      return `${State.Status} ${State.ExitCode} false ${container.restarts} `;
    case '{{.Id}} {{index .Config.Labels "starrocks-ha.digest"}}':
      return `${container.id} ${Config.Labels['starrocks-ha.digest'] ?? '<no value>'}`;
    case '{{range .Mounts}}{{.Destination}} {{.Source}}{{"\\n"}}{{end}}':
      return Mounts.map(mount => `${mount.Destination} ${mount.Source}\n`).join('');
    default:
      throw new DockerError(`template parsing error: the sandbox does not know ${format}`);
  }
}
