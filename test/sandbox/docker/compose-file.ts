import { readFileSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { parse, stringify } from 'yaml';

/** An error of Docker's engine or of Compose, in their own words. */
export class DockerError extends Error {
  readonly code: number;
  constructor(message: string, code = 1) {
    super(message);
    this.code = code;
  }
}

/** A service as Compose passes it to the engine: with variables filled in and absolute source paths. */
export interface Rendered {
  readonly name: string;
  readonly project: string;
  readonly container: string;
  readonly image: string;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly labels: Readonly<Record<string, string>>;
  readonly mounts: readonly {
    readonly source: string;
    readonly target: string;
    readonly readOnly: boolean;
    readonly mustExist?: true;
  }[];
  readonly stopSignal: NodeJS.Signals;
  readonly graceMs: number;
  readonly health: {
    readonly test: readonly string[];
    readonly intervalMs: number;
    readonly timeoutMs: number;
    readonly retries: number;
    readonly startMs: number;
  } | null;
  /** The whole definition with variables filled in: Compose recreates a container when this changes. */
  readonly definition: string;
}

const KNOWN = new Set([
  'image',
  'container_name',
  'network_mode',
  'user',
  'cap_drop',
  'cap_add',
  'security_opt',
  'oom_score_adj',
  'command',
  'environment',
  'cpu_quota',
  'cpuset',
  'restart',
  'stop_grace_period',
  'stop_signal',
  'mem_limit',
  'ulimits',
  'extra_hosts',
  'logging',
  'labels',
  'volumes',
  'healthcheck',
]);

type Written = Readonly<Record<string, unknown>>;

/** The files that Compose reads instead of docker-compose.yml and .env of its folder. */
export interface ComposeFiles {
  readonly compose: string;
  readonly env: string;
}

/** Reads docker-compose.yml and .env of a folder by Compose's rules; throws on keys that it does not know. */
export function readCompose(folder: string, files: Partial<ComposeFiles> = {}): Rendered[] {
  const env = readDotEnv(files.env ?? join(folder, '.env'));
  const document = interpolated(
    parse(read(files.compose ?? join(folder, 'docker-compose.yml'))),
    env,
  ) as Written;
  for (const key of Object.keys(document)) {
    if (key !== 'services' && key !== 'name')
      throw invalid(`additional properties '${key}' not allowed`);
  }
  const services = document['services'] as Readonly<Record<string, Written>>;
  return Object.entries(services).map(([name, service]) =>
    rendered(name, service, folder, env['COMPOSE_PROJECT_NAME'] ?? 'sandbox'),
  );
}

/** Prints services as `docker compose config` does: with all values, so that the text defines the same containers. */
export const configText = (services: readonly Rendered[]): string =>
  stringify(
    {
      services: Object.fromEntries(
        services.map(({ name, definition }) => [name, JSON.parse(definition)]),
      ),
    },
    { lineWidth: 0, aliasDuplicateObjects: false },
  ).replaceAll('$', '$$$$');

const invalid = (why: string): DockerError =>
  new DockerError(`validating docker-compose.yml: ${why}`, 15);

function read(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    throw new DockerError('no configuration file provided: not found', 14);
  }
}

function readDotEnv(path: string): Record<string, string> {
  try {
    return Object.fromEntries(
      readFileSync(path, 'utf8')
        .split('\n')
        .flatMap(line => {
          const match = /^([A-Za-z_][A-Za-z0-9_]*)=(.*)$/.exec(line);
          return match?.[1] === undefined ? [] : [[match[1], match[2] ?? '']];
        }),
    );
  } catch {
    return {};
  }
}

/** Fills in `${NAME}`; throws on every other form instead of guessing. */
function interpolated(value: unknown, env: Readonly<Record<string, string>>): unknown {
  if (typeof value === 'string') {
    return value.replace(/\$\$|\$\{([A-Za-z_][A-Za-z0-9_]*)\}|\$/g, (all, name?: string) => {
      if (all === '$$') return '$';
      if (name === undefined)
        throw new DockerError(`invalid interpolation format for ${JSON.stringify(value)}`, 15);
      return env[name] ?? '';
    });
  }
  if (Array.isArray(value)) return value.map(one => interpolated(one, env));
  if (typeof value !== 'object' || value === null) return value;
  return Object.fromEntries(
    Object.entries(value).map(([key, one]) => [key, interpolated(one, env)]),
  );
}

/** Splits `NAME=value`; the value may hold more of these characters. */
const assignment = (line: string): [string, string] => {
  const at = line.indexOf('=');
  return [line.slice(0, at), line.slice(at + 1)];
};

function rendered(name: string, service: Written, folder: string, project: string): Rendered {
  for (const key of Object.keys(service)) {
    if (!KNOWN.has(key) && !key.startsWith('x-'))
      throw invalid(`services.${name} additional properties '${key}' not allowed`);
  }
  if (service['network_mode'] !== 'host')
    throw invalid(`services.${name}: the sandbox knows only network_mode host`);
  if (service['restart'] !== 'unless-stopped')
    throw invalid(`services.${name}: the sandbox knows only restart unless-stopped`);
  const image = String(service['image'] ?? '');
  if (image === '')
    throw new DockerError(
      `service "${name}" has neither an image nor a build context specified: invalid compose project`,
      15,
    );
  const health = service['healthcheck'] as Written | undefined;
  return {
    name,
    project,
    container: String(service['container_name'] ?? `${project}-${name}-1`),
    image,
    command: ((service['command'] ?? []) as string[]).map(String),
    env: Object.fromEntries(((service['environment'] ?? []) as string[]).map(assignment)),
    labels: Object.fromEntries(
      Object.entries((service['labels'] ?? {}) as Written).map(([key, value]) => [
        key,
        String(value),
      ]),
    ),
    mounts: ((service['volumes'] ?? []) as (string | LongVolume)[]).map(volume =>
      mount(volume, folder),
    ),
    stopSignal: (service['stop_signal'] ?? 'SIGTERM') as NodeJS.Signals,
    graceMs: milliseconds(service['stop_grace_period'] ?? '10s'),
    health:
      health === undefined
        ? null
        : {
            test: (health['test'] as string[]).slice(1),
            intervalMs: milliseconds(health['interval'] ?? '30s'),
            timeoutMs: milliseconds(health['timeout'] ?? '30s'),
            retries: Number(health['retries'] ?? 3),
            startMs: milliseconds(health['start_period'] ?? '0s'),
          },
    definition: JSON.stringify(service),
  };
}

interface LongVolume {
  readonly source: string;
  readonly target: string;
  readonly bind: { readonly create_host_path: false };
}

function mount(volume: string | LongVolume, folder: string): Rendered['mounts'][number] {
  if (typeof volume === 'object') {
    const { source, target } = volume;
    return { source, target, readOnly: false, mustExist: true };
  }
  const [source = '', target = '', mode = 'rw'] = volume.split(':');
  if (!(isAbsolute(source) || source.startsWith('./')) || !isAbsolute(target))
    throw invalid(`invalid volume specification: '${volume}'`);
  if (mode !== 'rw' && mode !== 'ro') throw invalid(`invalid mode: ${mode}`);
  return {
    source: isAbsolute(source) ? source : join(folder, source),
    target,
    readOnly: mode === 'ro',
  };
}

function milliseconds(duration: unknown): number {
  const match = /^(?:(\d+)m)?(?:(\d+)s)?$/.exec(String(duration));
  if (match === null) throw invalid(`invalid duration ${String(duration)}`);
  return (Number(match[1] ?? 0) * 60 + Number(match[2] ?? 0)) * 1000;
}
