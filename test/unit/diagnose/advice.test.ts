import { readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { unknownWithCause } from '#compiler/contract/known-or-unknown.ts';
import { HEALTH_CHECKS } from '#compiler/health/health-checks.ts';
import { KNOWN_CAUSES } from '#deploy/diagnose/causes.ts';
import { diagnoseCluster } from '#deploy/diagnose/diagnose.ts';
import { collectNodeEvidence } from '#deploy/diagnose/evidence.ts';
import { makePlan } from '#deploy/planner/plan/plan.ts';
import { provePlan } from '#deploy/planner/prove/prove.ts';
import { FULL_DEPLOY, type RunRequest, readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import type { World } from '#deploy/planner/world/world.ts';
import { deployed } from '../planner/plan/worlds.ts';
import { ADVISED, type Advised, type Deed, SICK } from './advised.ts';
import { answersWith, BE, FE, worldWith } from './sick.ts';

/** Compiles three machines. The compiler must have nothing to say about the keys of the sick one. */
function declared(keys: object = {}): ClusterJson {
  const text = stringify({
    cluster: 'analytics',
    starrocks: { version: '4.1.8' },
    master_host: '10.0.0.1',
    hosts: ['10.0.0.1', { address: SICK, ...keys }, '10.0.0.3'],
    defaults: { resources: { memory: '48G' } },
  });
  const { files, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  expect(diagnostics.map(one => `${one.code} ${one.message}`)).toEqual([]);
  return JSON.parse(files?.get('cluster.json')?.text ?? '');
}

/** Returns the keys and commands that an advice names. A verb of this program is named by its word alone. */
function piecesOf(advice: string): string[] {
  const quoted = [...advice.matchAll(/`([^`]+)`/g)].map(
    ([, text = '']) => /^npm run (?:repair -- )?(\S+)/.exec(text)?.[1] ?? text.replace(/ starrocks-[fb]e$/, ''),
  );
  const deploys = /(?<!\b(?:[Aa]|[Tt]he|no) )\b[Dd]eploy\b/.test(advice.replaceAll(/`[^`]+`/g, ''));
  return [...new Set([...quoted, ...(deploys ? ['deploy'] : [])])];
}

/** A verb runs with the hosts and the service that the advice gives it. */
function requestFor(verb: Extract<Deed, string>, advice: string): RunRequest {
  if (verb === 'deploy') return FULL_DEPLOY;
  const [, options = ''] = new RegExp(`npm run repair -- ${verb}([^\`]*)`).exec(advice) ?? [];
  const [host, service] = ['hosts', 'service'].map(name => new RegExp(`--${name} (\\S+)`).exec(options)?.[1]);
  return {
    intent: verb,
    hosts: host === undefined ? null : new Set([host]),
    service: (service as ServiceName) ?? null,
  };
}

/** Returns the world as a run with this cluster.yaml sees it. */
function observed({ reached }: Advised, desired: ClusterJson, world: World): World {
  if (reached === undefined || desired.hosts.some(host => host.address === SICK && reached[0](host))) return world;
  return { ...world, hosts: { ...world.hosts, [SICK]: unknownWithCause(reached[1], reached[1]) } };
}

describe('a person who follows the advice of diagnose has a healthy cluster again', () => {
  it.each(ADVISED)('$code: $what', one => {
    const { code, node, sickness, world: change = same => same, had } = one;
    let desired = declared(had);
    let world = change(sickness === undefined ? deployed(desired) : worldWith(node, sickness, deployed(desired)));
    const answers = sickness === undefined ? new Map() : answersWith(node, sickness);
    const found = diagnoseCluster(desired, observed(one, desired, world), answers);
    const advice = found.find(told => told.node === node && told.code === code)?.todo ?? '';
    expect(piecesOf(advice)).toEqual(expect.arrayContaining([...one.follows]));

    const actions: string[] = [];
    for (const deed of one.deeds) {
      if (typeof deed === 'string') {
        const [seen, request] = [observed(one, desired, world), requestFor(deed, advice)];
        const plan = makePlan(desired, seen, request);
        expect([...plan.problems, ...(one.staysDown ? [] : plan.postponed)].map(({ message }) => message)).toEqual([]);
        expect(provePlan(desired, seen, request, plan).problem).toBeNull();
        actions.push(...plan.waves.flatMap(({ steps }) => steps.map(({ action }) => action)));
        world = plan.worldAfter;
      } else if ('writes' in deed) desired = declared(deed.writes);
      else world = deed.byHand(world, advice);
    }

    expect(actions.filter(action => action !== 'prepare').slice(0, one.steps.length || undefined)).toEqual(one.steps);
    expect(diagnoseCluster(desired, observed(one, desired, world), new Map())).toEqual([]);
  });
});

/** These only show something, or are words to look for. */
const LOOKS =
  /^(?:logs|diagnose|doctor|lsattr|dmesg|df -h|free -h|ip address|grep .*|sudo du .*|docker pull|compaction)$/;

/** The advice that a story follows on machines: code or health check, pieces, file and title of the test. */
const IN_STORIES: readonly (readonly [string, readonly string[], string, string])[] = [
  ['D_OLD_ADDRESS', ['deploy'], 'new-address.lab', 'its BE keeps its id and its tablets, and its FE joins anew'],
  ['certificate', ['restart'], 'wear.lab', 'warn of an expiring certificate until its FE has restarted with a new one'],
  [
    'tablet-versions',
    ['tablet_max_versions', 'be_conf', 'deploy'],
    'wear.lab',
    'warn of a tablet with many versions until tablet_max_versions is raised',
  ],
  [
    'connections',
    ['restart'],
    'connections.lab',
    'does not prevent `restart` of a full FE, which frees its connections',
  ],
  [
    'connections',
    ['qe_max_connection', 'fe_conf', 'deploy'],
    'connections.lab',
    'does not block the deploy that raises the connection limit',
  ],
  [
    'D_ENGINE_DISK',
    ['docker system df && docker image prune --all'],
    'diagnose.lab',
    'advises a command for a full Docker disk that removes old releases, and no image of a stopped node',
  ],
  [
    'D_REVERSE_LOOKUP',
    [`printf '%s\\n' '' '${SICK} starrocks-10-0-0-2' | sudo tee -a /etc/hosts`],
    'diagnose.lab',
    'advises a command after which an FE no longer waits for a silent name server',
  ],
  ['D_HOST_KEY', ['trust'], 'terminal.sandbox', '`trust --yes` writes both host keys to known_hosts'],
];

const OUTSIDE = 'the machines of the tests have no systemd, and no clocks of their own';

/** The advice that no test follows, and why. */
const NOT_FOLLOWED: readonly (readonly [RegExp, string])[] = [
  [/^D_SSH_REFUSED (systemctl start ssh|sshd)$/, OUTSIDE],
  [/^D_CLOCK sudo chronyc/, OUTSIDE],
  [/^D_STORAGE_DISK DROP/, 'the stand-in keeps no data on its disks'],
  [/^D_WRONG_MODE address$/, 'a deploy refuses another form of address (E_RENAMED) before an FE can fail so'],
];

/** Every advice: of health checks that can fail, of the known causes of nodes, and of machines, which diagnose.ts has as plain text. */
function allAdvice(): (readonly [code: string, advice: string])[] {
  const desired = declared();
  const evidence = [FE, BE].flatMap(key => {
    const v = readOnlyView(desired, worldWith(key, {}, deployed(desired)));
    const nodes = [...v.frontends, ...v.backends].filter(node => node.key === key);
    return nodes.map(node => collectNodeEvidence(v, node, answersWith(key, {})));
  });
  const source = readFileSync('.github/actions/deploy/src/diagnose/diagnose.ts', 'utf8');
  return [
    ...HEALTH_CHECKS.flatMap(({ name, code, failsWhen, judge, wayOut }) =>
      failsWhen === undefined || judge === undefined ? [] : [[code ?? name, wayOut] as const],
    ),
    ...KNOWN_CAUSES.flatMap(({ code, advice }) =>
      evidence.map(one => [code, typeof advice === 'string' ? advice : advice(one)] as const),
    ),
    ...[...source.matchAll(/code: '(D_\w+)',(?:(?!code:).)*?todo: '([^\n]+)',/gs)].map(
      ([, code = '', todo = '']) => [code, todo] as const,
    ),
  ];
}

it('every cluster.yaml key and command that diagnose advises is exercised by a test', () => {
  const followed = new Set([
    ...ADVISED.flatMap(({ code, follows }) => follows.map(piece => `${code} ${piece}`)),
    ...IN_STORIES.flatMap(([code, pieces]) => pieces.map(piece => `${code} ${piece}`)),
  ]);
  const named = allAdvice().flatMap(([code, advice]) =>
    piecesOf(advice).flatMap(piece => (LOOKS.test(piece) ? [] : `${code} ${piece}`)),
  );
  const left = [...new Set(named)].filter(piece => !followed.has(piece));
  expect(left.filter(piece => NOT_FOLLOWED.every(([sign]) => !sign.test(piece)))).toEqual([]);
});

it.each(IN_STORIES)('the e2e test that follows the advice for %s exists', (_code, _pieces, story, title) => {
  expect(readFileSync(`test/e2e/${story}.test.ts`, 'utf8')).toContain(`it('${title}'`);
});
