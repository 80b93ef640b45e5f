import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { build, type Plugin } from 'esbuild';
import { type OldRelease, unpackRelease } from '../../old-release.ts';
import type { playScene } from './player.ts';

export interface Player {
  readonly playScene: typeof playScene;
}

const HERE = import.meta.dirname;
const SOURCES = '.github/actions/deploy/src';

/** The functions of the program that wire.ts replaces, by their file. */
const REPLACED: Readonly<Record<string, readonly string[]>> = {
  'base/run-program.ts': ['runProgram'],
  'features/history/traces.ts': ['readMachineTraces'],
  'planner/prove/prove.ts': ['provePlan'],
  'remote/machine/observation/observation.ts': ['parseObservedMachine', 'readMachineStateCommand'],
  'remote/machine/observation/probe.ts': ['parseProbeAnswer', 'probeCommand'],
  'remote/machine/records/history.ts': [
    'readAuditRecordsCommand',
    'splitAuditRecords',
    'writeTaskRecord',
  ],
  'remote/machine/session/session.ts': ['openMachineSession'],
  'remote/ssh/connection.ts': ['openSshConnection'],
  'remote/ssh/tcp.ts': ['dialTcp'],
  'remote/starrocks/nodes/node-http.ts': ['httpGet'],
  'remote/starrocks/session/client.ts': ['connectSql'],
  'run/clients/simulate-clients.ts': ['startSimulatedClients'],
  // Version 0.10.0 has the same file here.
  'run/simulate-clients.ts': ['startSimulatedClients'],
};

/** The bundle gets none of these, so a function that is missing above fails, and starts no login or program. */
const NETWORK = /^(?:ssh2|node:(?:child_process|dns|https?|tls))$/;

/** A harness with its own player.ts, and a wire.ts that replaces further functions. */
interface Harness {
  readonly folder: string;
  readonly replaced: typeof REPLACED;
}

/** A harness may have its own clock.ts too. */
const clockOf = ({ folder }: Harness): string =>
  join(existsSync(join(folder, 'clock.ts')) ? folder : HERE, 'clock.ts');

const onSite = (root: string, harness: Harness): Plugin => ({
  name: 'on-site',
  setup({ onLoad, onResolve }) {
    const { folder, replaced } = harness;
    const sources = join(root, SOURCES);
    const text = JSON.stringify;
    const made = (contents: string) => ({ contents, resolveDir: HERE });

    // A harness may import a file that only later versions have.
    onResolve({ filter: /^#deploy\// }, ({ path }) => {
      const own = path.replace('#deploy', sources);
      return {
        path: existsSync(own) ? own : path.replace('#deploy', join(HERE, '../../..', SOURCES)),
      };
    });
    // The harness imports from this folder, which 0.11.0 and earlier do not have.
    onResolve({ filter: /^#compiler\/base\// }, ({ path }) => ({
      path: path.replace('#compiler', join(HERE, '../../../compiler')),
    }));
    onResolve({ filter: /^#compiler\// }, ({ path }) => ({
      path: path.replace('#compiler', join(root, 'compiler')),
    }));

    onResolve({ filter: /^\..*\.ts$/ }, ({ path, importer }) => {
      const file = resolve(dirname(importer), path).slice(sources.length + 1);
      return importer.startsWith(sources) && (file in REPLACED || file in replaced)
        ? { path: file, namespace: 'wire' }
        : null;
    });
    onLoad({ filter: /./, namespace: 'wire' }, ({ path }) => {
      const [names, wireFolder] =
        path in replaced ? [replaced[path], folder] : [REPLACED[path], HERE];
      return made(
        `export * from ${text(join(sources, path))}; export { ${names} } from ${text(join(wireFolder, 'wire.ts'))};`,
      );
    });

    onResolve({ filter: /^node:timers\/promises$/ }, ({ path }) => ({ path, namespace: 'clock' }));
    onLoad({ filter: /./, namespace: 'clock' }, () =>
      made(
        `import { timers } from ${text(clockOf(harness))}; export const { setTimeout, setImmediate } = timers;`,
      ),
    );

    onResolve({ filter: NETWORK }, ({ path }) => ({ path, namespace: 'nothing' }));
    onLoad({ filter: /./, namespace: 'nothing' }, () => made('module.exports = { utils: {} };'));
  },
});

/**
 * Bundles the program so that it works at a simulated site, and loads it.
 * @param root a checkout of the program, of this version or another one
 */
async function loadBundle<Exports>(harness: Harness, root: string): Promise<Exports> {
  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-words-'));
  const outfile = join(folder, 'player.cjs');
  try {
    await build({
      entryPoints: [join(harness.folder, 'player.ts')],
      outfile,
      bundle: true,
      platform: 'node',
      format: 'cjs',
      loader: { '.sh': 'text', '.lua': 'text', '.yml': 'text', '.md': 'text' },
      inject: [clockOf(harness)],
      nodePaths: [join(HERE, '../../../node_modules')],
      plugins: [onSite(resolve(root), harness)],
      logLevel: 'error',
    });
    return createRequire(outfile)(outfile);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/** Loads the player of a harness with this checkout's program, or with an earlier version from git. */
export async function loadAtSite<Exports>(
  harness: Harness,
  version?: OldRelease,
): Promise<Exports> {
  if (version === undefined) return loadBundle(harness, join(HERE, '../../..'));

  const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-version-'));
  try {
    unpackRelease(version, folder);
    return await loadBundle(harness, folder);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

export const loadPlayer = (): Promise<Player> => loadAtSite({ folder: HERE, replaced: {} });

export const loadPlayerOfVersion = (version: OldRelease): Promise<Player> =>
  loadAtSite({ folder: HERE, replaced: {} }, version);
