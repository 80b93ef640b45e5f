import { isDeepStrictEqual } from 'node:util';
import { parse } from 'yaml';
import { RELEASE_SERIES } from '#compiler/releases/release-table.ts';
import { isReadOnlyVerb, VERB_NAMES } from '#deploy/base/verbs.ts';
import { CHOICES } from '../check/verbs-table.ts';
import { type Job, parseWorkflow, type Step, type Workflow, type Yaml } from './workflow-file.ts';

/**
 * The permissions and environment of a job. They repeat the workflow on purpose, so that nobody changes them by
 * accident.
 */
interface Allowed {
  readonly permissions: Yaml;
  readonly environment?: Yaml;
  /** True if the job reaches the machines: only on the runner that can, and only for main. */
  readonly machines?: true;
}

const read = { contents: 'read' };
/** To read earlier runs, or the artifacts of this one. */
const withRuns = { ...read, actions: 'read' };
const withSecrets = { name: 'starrocks' };

const approval: Allowed = { permissions: {}, environment: { name: 'starrocks-approval' } };

const JOBS: Readonly<Record<string, Allowed>> = {
  'backup.yml/approve': approval,
  'backup.yml/backup': { permissions: withRuns, environment: withSecrets, machines: true },
  'backup.yml/clusters': { permissions: read },
  'ci.yml/lab': { permissions: read },
  'ci.yml/scope': { permissions: read },
  'ci.yml/stories': { permissions: read },
  'ci.yml/test': { permissions: read },
  'compile.yml/compile': { permissions: { contents: 'write', 'pull-requests': 'write' } },
  'deploy.yml/clusters': { permissions: withRuns },
  'deploy.yml/cluster': { permissions: withRuns },
  'deploy-cluster.yml/plan': { permissions: withRuns, environment: withSecrets, machines: true },
  'deploy-cluster.yml/approve': approval,
  'deploy-cluster.yml/deploy': { permissions: withRuns, environment: withSecrets, machines: true },
  'drift.yml/clusters': { permissions: read },
  'drift.yml/drift': {
    permissions: { ...withRuns, issues: 'write' },
    environment: withSecrets,
    machines: true,
  },
  'nightly.yml/all': { permissions: read },
  'nightly.yml/days': { permissions: read },
  'nightly.yml/images': { permissions: read },
  'nightly.yml/laptops': { permissions: read },
  'nightly.yml/releases': { permissions: read },
  'nightly.yml/scope': { permissions: read },
  'nightly.yml/starrocks': { permissions: read },
  'nightly.yml/table': { permissions: withRuns },
  'nightly.yml/vm': { permissions: read },
  'pull-request.yml/check': { permissions: read },
  'pull-request.yml/plan': { permissions: { ...read, 'pull-requests': 'write' } },
  'pull-request.yml/compile': { permissions: { contents: 'write' } },
  'pull-request.yml/gate': { permissions: {} },
  'release.yml/release': {
    permissions: { actions: 'read', contents: 'write', 'id-token': 'write', attestations: 'write' },
  },
  'release.yml/scope': { permissions: read },
  'release.yml/stories': { permissions: withRuns },
  'release.yml/tests': { permissions: withRuns },
  'repair.yml/plan': { permissions: read, environment: withSecrets, machines: true },
  'repair.yml/approve': approval,
  'repair.yml/repair': { permissions: withRuns, environment: withSecrets, machines: true },
  'update.yml/update': { permissions: { contents: 'write', 'pull-requests': 'write' } },
  'window.yml/clusters': { permissions: read },
  'window.yml/window': { permissions: withRuns, environment: withSecrets, machines: true },
};

/** Events with their filters. The inputs of `repair.yml` and the schedule of `drift.yml` have their own rules. */
const EVENTS: Readonly<Record<string, Yaml>> = {
  'backup.yml': { schedule: 'any', workflow_dispatch: null },
  'ci.yml': { pull_request: null, push: { branches: ['main'] } },
  'compile.yml': { workflow_dispatch: null },
  'deploy.yml': { push: { branches: ['main'] }, workflow_dispatch: null },
  'deploy-cluster.yml': { workflow_call: 'any' },
  'drift.yml': { schedule: 'any', workflow_dispatch: null },
  'nightly.yml': { schedule: 'any', workflow_dispatch: null, workflow_call: 'any' },
  'pull-request.yml': { pull_request: null, merge_group: { types: ['checks_requested'] } },
  'release.yml': { push: { tags: ['v*'] } },
  'repair.yml': { workflow_dispatch: 'any' },
  'update.yml': { schedule: 'any', workflow_dispatch: null },
  'window.yml': { schedule: 'any', workflow_dispatch: null },
};

const ACTION = './.github/actions/deploy';
/** Deploys one cluster; `deploy.yml` calls it for each. */
const DEPLOY_CLUSTER = './.github/workflows/deploy-cluster.yml';
const NIGHTLY = './.github/workflows/nightly.yml';
const AFTER_GREEN_TESTS = "${{ !cancelled() && needs.tests.result == 'success' }}";
/** Never in a release, and in a private repository only with its own variable. */
const LAPTOPS_ONLY_IF_WANTED =
  "needs.scope.outputs.all == 'true' && !inputs.part && (github.event.repository.visibility == 'public' || vars.STARROCKS_NIGHTLY_LAPTOPS == 'true')";
const SECRETS: Yaml = {
  'ssh-key': '${{ secrets.SSH_PRIVATE_KEY }}',
  'ssh-passphrase': '${{ secrets.SSH_PASSPHRASE }}',
  'starrocks-password': '${{ secrets.STARROCKS_PASSWORD }}',
};
const BUCKET_KEYS: Yaml = {
  BACKUP_ACCESS_KEY: '${{ secrets.BACKUP_ACCESS_KEY }}',
  BACKUP_SECRET_KEY: '${{ secrets.BACKUP_SECRET_KEY }}',
};
/** For the backups of another cluster. */
const RESTORE_SOURCE: Yaml = {
  RESTORE_ACCESS_KEY: '${{ secrets.RESTORE_ACCESS_KEY }}',
  RESTORE_SECRET_KEY: '${{ secrets.RESTORE_SECRET_KEY }}',
  RESTORE_ENDPOINT: '${{ vars.RESTORE_ENDPOINT }}',
  RESTORE_REGION: '${{ vars.RESTORE_REGION }}',
};
const APPROVED = "${{ needs.plan.outputs.approval || 'lost' }}";
const NOT_THE_NIGHT = "(github.event_name != 'schedule' || github.run_attempt != 1)";
const OTHER_ATTEMPT = 'needs.approve.outputs.attempt != github.run_attempt';
/** When each workflow waits for a person. */
const APPROVALS: Readonly<Record<string, string>> = {
  'backup.yml': `needs.clusters.outputs.clusters != '[]' && ${NOT_THE_NIGHT}`,
  'deploy-cluster.yml': "needs.plan.outputs.changed == 'true'",
  'repair.yml': "needs.plan.outputs.needs-approval != 'false'",
};
/** When a job that needs an approval fails at its first step. */
const UNAPPROVED: Readonly<Record<string, string>> = {
  'backup.yml/backup': `${NOT_THE_NIGHT} && (needs.approve.result != 'success' || ${OTHER_ATTEMPT})`,
  'deploy-cluster.yml/deploy': OTHER_ATTEMPT,
  'repair.yml/repair': OTHER_ATTEMPT,
};
/** Only the verb `password` needs it. */
const NEXT_SECRET: Yaml = { 'starrocks-password-new': '${{ secrets.STARROCKS_PASSWORD_NEW }}' };
const MAIN = "github.ref == 'refs/heads/main'";
const RUNNER = "${{ vars.STARROCKS_RUNNER || 'ubuntu-24.04' }}";
/** Pull requests use another variable, because their code must not run where the machines can be reached. */
const PULL_REQUEST_RUNNER = "${{ vars.STARROCKS_PULL_REQUEST_RUNNER || 'ubuntu-24.04' }}";

/** These serve this project, and not a cluster: they run nowhere else. */
const PROJECT: ReadonlySet<string> = new Set(['ci.yml', 'nightly.yml', 'release.yml']);

function runnerOf({ name, workflow }: Named): string {
  // It runs in every copy of this project, also on Enterprise Server.
  if (name.endsWith('/scope')) return PULL_REQUEST_RUNNER;
  if (name === 'nightly.yml/laptops') return '${{ matrix.system }}';
  if (PROJECT.has(workflow.file)) return 'ubuntu-24.04';
  return isPullRequest(workflow) || ['compile.yml', 'update.yml'].includes(workflow.file)
    ? PULL_REQUEST_RUNNER
    : RUNNER;
}
/** The parts of action.yml that the rules read. */
interface ActionFile {
  readonly inputs: Readonly<Record<string, { readonly required?: boolean }>>;
  readonly outputs: Yaml;
}

const GROUPS: Readonly<Record<string, Yaml>> = {
  'backup.yml/backup': { group: 'starrocks-backup', 'cancel-in-progress': false },
  'deploy-cluster.yml/deploy': { group: 'starrocks-deploy', 'cancel-in-progress': false },
  'drift.yml/drift': { group: 'starrocks-drift', 'cancel-in-progress': false },
  'update.yml/update': { group: 'starrocks-update', 'cancel-in-progress': false },
  'window.yml/window': { group: 'starrocks-window', 'cancel-in-progress': false },
};

interface Context {
  readonly workflows: readonly Workflow[];
  readonly action: ActionFile;
}

interface Named {
  readonly name: string;
  readonly workflow: Workflow;
  readonly job: Job;
}

const jobsOf = ({ workflows }: Context): Named[] =>
  workflows.flatMap(workflow =>
    Object.entries(workflow.jobs).map(([id, job]) => ({
      name: `${workflow.file}/${id}`,
      workflow,
      job,
    })),
  );

const stepsOf = (context: Context): (Named & { readonly step: Step })[] =>
  jobsOf(context).flatMap(named => named.job.steps.map(step => ({ ...named, step })));

const needsOf = ({ needs = [] }: Job): readonly string[] =>
  typeof needs === 'string' ? [needs] : needs;

const oursOf = (context: Context) =>
  stepsOf(context).filter(({ step }) => step.uses?.startsWith('.') === true);

const using = (action: string) => (step: Step) => step.uses?.startsWith(`${action}@`) === true;

const isPullRequest = ({ on }: Workflow): boolean =>
  Object.keys(on).some(event => /^(pull_|merge_)/.test(event));

/** Each rule by its name; it returns the violations, each as `file/job` with a reason. */
export const RULES: Readonly<Record<string, (context: Context) => string[]>> = {
  'only known files and jobs': context => {
    const found = jobsOf(context).map(({ name }) => name);
    const known = Object.keys(JOBS);
    return [
      ...found.filter(name => !known.includes(name)).map(name => `${name} is new`),
      ...known.filter(name => !found.includes(name)).map(name => `${name} is gone`),
      ...context.workflows
        .filter(({ file }) => EVENTS[file] === undefined)
        .map(({ file }) => `${file} is new`),
    ];
  },

  'events and filters as decided': ({ workflows }) =>
    workflows
      .filter(({ file, on }) => {
        const wanted = EVENTS[file] ?? {};
        const seen = Object.entries(on).map(([event, how]) => [
          event,
          wanted[event] === 'any' ? 'any' : how,
        ]);
        return !isDeepStrictEqual(Object.fromEntries(seen), wanted);
      })
      .map(({ file }) => file),

  // These events would run the code of a stranger's branch with access to our secrets.
  'never pull_request_target or workflow_run': ({ workflows }) =>
    workflows
      .filter(({ on }) => 'pull_request_target' in on || 'workflow_run' in on)
      .map(({ file }) => file),

  'no permission at the top': ({ workflows }) =>
    workflows
      .filter(({ whole }) => !isDeepStrictEqual(whole['permissions'], {}))
      .map(({ file }) => file),

  'the least permission per job': context =>
    jobsOf(context)
      .filter(({ name, job }) => !isDeepStrictEqual(job.permissions, JOBS[name]?.permissions))
      .map(({ name }) => name),

  'actions of others pinned by commit, their version beside it': ({ workflows }) =>
    workflows.flatMap(({ file, text }) =>
      text
        .split('\n')
        .flatMap((line, at) =>
          /^\s*(?:- )?['"]?uses['"]?\s*:/.test(line) ? [{ line, at: at + 1 }] : [],
        )
        .filter(
          ({ line }) => !/uses: (actions\/[\w-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+$|\.\/)/.test(line),
        )
        .map(({ at }) => `${file}:${at}`),
    ),

  'one pin per action': context => {
    const pins = stepsOf(context).flatMap(({ step }) =>
      step.uses?.includes('@') ? [step.uses] : [],
    );
    const [different, actions] = [new Set(pins), new Set(pins.map(pin => pin.split('@')[0]))];
    return different.size === actions.size ? [] : [[...different].join(' ')];
  },

  'the one local action, after a checkout': context =>
    oursOf(context)
      .filter(({ job, step }) => {
        const before = job.steps.slice(0, job.steps.indexOf(step));
        return step.uses !== ACTION || !before.some(using('actions/checkout'));
      })
      .map(({ name }) => name),

  // GitHub inserts the value into the script before a shell sees it, so the value could contain commands.
  'no expression in a script': context =>
    stepsOf(context)
      .filter(({ step }) => step.run?.includes('${{') === true)
      .map(({ name }) => name),

  'no credentials left by a checkout': context =>
    stepsOf(context)
      .filter(
        ({ step }) =>
          using('actions/checkout')(step) && step.with?.['persist-credentials'] !== false,
      )
      .map(({ name }) => name),

  'a time limit on every job': context =>
    jobsOf(context)
      .filter(({ job }) => {
        const limit = job['timeout-minutes'];
        // A hosted runner ends a job at 360 minutes, without time for a clean stop.
        return job.uses === undefined && (typeof limit !== 'number' || limit < 1 || limit >= 360);
      })
      .map(({ name }) => name),

  'environments as decided': context =>
    jobsOf(context)
      .filter(({ name, job }) => !isDeepStrictEqual(job.environment, JOBS[name]?.environment))
      .map(({ name }) => name),

  'secrets in jobs of the environment that holds them alone': context => [
    ...jobsOf(context)
      .filter(({ job }) => job.environment?.['name'] !== 'starrocks')
      .filter(({ job: { secrets, ...job } }) => {
        // A called workflow gets the secrets of its environments only if its caller hands on all that it has.
        const rest =
          job.uses === DEPLOY_CLUSTER && secrets === 'inherit' ? job : { ...job, secrets };
        return /\bsecrets\b/.test(JSON.stringify(rest));
      })
      .map(({ name }) => name),
    ...context.workflows
      .filter(({ whole }) => /\bsecrets\b/.test(JSON.stringify({ ...whole, jobs: null })))
      .map(({ file }) => file),
  ],

  // An approval or a secret of staging must not reach production, and neither must wait for the other.
  'environments and groups of its own for each cluster': context =>
    jobsOf(context)
      .filter(({ job }) => job.environment !== undefined)
      .filter(({ workflow: { file, text }, name, job }) => {
        const other = parseWorkflow(file, text, 'other').jobs[name.split('/')[1] ?? ''];
        const own = JSON.stringify([job.environment, job.concurrency]).replaceAll(
          '"starrocks',
          '"starrocks-other',
        );
        return own !== JSON.stringify([other?.environment, other?.concurrency]);
      })
      .map(({ name }) => name),

  'each cluster deployed with the environment of its name': context =>
    jobsOf(context)
      .filter(({ name }) => name === 'deploy.yml/cluster')
      .filter(
        ({ job }) =>
          job.uses !== DEPLOY_CLUSTER ||
          !isDeepStrictEqual(job.with, {
            cluster: '${{ matrix.cluster }}',
            environment: "starrocks${{ matrix.cluster && format('-{0}', matrix.cluster) }}",
          }),
      )
      .map(({ name }) => name),

  'the cluster of the environment, where machines are reached': context =>
    oursOf(context)
      .filter(({ name }) => JOBS[name]?.machines === true)
      .filter(({ workflow, step }) => {
        const from = /^(drift|backup|window)\.yml$/.test(workflow.file) ? 'matrix' : 'inputs';
        return step.with?.['cluster-name'] !== `\${{ ${from}.cluster }}`;
      })
      .map(({ name }) => name),

  'no secret for a pull request': ({ workflows }) =>
    workflows
      .filter(isPullRequest)
      .filter(({ jobs }) =>
        Object.values(jobs).some(
          job => job.environment !== undefined || /\bsecrets\b/.test(JSON.stringify(job)),
        ),
      )
      .map(({ file }) => file),

  // If a job that waits for a person holds a group, or two jobs need the same one, deploys stop for days without an
  // error.
  'literal concurrency groups, as decided': context => [
    ...context.workflows.filter(({ whole }) => 'concurrency' in whole).map(({ file }) => file),
    ...jobsOf(context)
      .filter(({ name, job }) => {
        return !isDeepStrictEqual(job.concurrency, GROUPS[name]);
      })
      .map(({ name }) => name),
  ],

  'an approval that runs nothing but a word, only when there is something to approve': context =>
    jobsOf(context)
      .filter(({ name }) => name.endsWith('/approve'))
      .filter(
        ({ job, workflow: { file } }) =>
          !isDeepStrictEqual(needsOf(job), [file === 'backup.yml' ? 'clusters' : 'plan']) ||
          job.if !== APPROVALS[file] ||
          job.steps.some(step => !/^echo '[^']*'$/.test(step.run ?? '')),
      )
      .map(({ name }) => name),

  'an approval that counts for one attempt': context =>
    jobsOf(context)
      .filter(({ name }) => name in UNAPPROVED)
      .filter(
        ({ name, job, workflow }) =>
          !needsOf(job).includes('approve') ||
          workflow.jobs['approve']?.outputs?.['attempt'] !== '${{ github.run_attempt }}' ||
          job.steps[0]?.if !== UNAPPROVED[name] ||
          job.steps[0]?.run?.endsWith('&& exit 1') !== true,
      )
      .map(({ name }) => name),

  'nothing but a look or a dry run without an approval': context =>
    oursOf(context)
      .filter(({ name, job }) => JOBS[name]?.machines === true && !needsOf(job).includes('approve'))
      // Such a deploy is held to the approval that an earlier one has saved.
      .filter(({ step }) => step.with?.['only-waiting'] !== true)
      .filter(({ step }) => {
        const verb = VERB_NAMES.find(one => one === step.with?.['mode']);
        return step.with?.['dry-run'] !== true && (verb === undefined || !isReadOnlyVerb(verb));
      })
      .map(({ name }) => name),

  'a deploy of what was approved': context =>
    jobsOf(context)
      .filter(({ name }) => name === 'deploy-cluster.yml/deploy' || name === 'repair.yml/repair')
      .filter(
        ({ job }) =>
          !isDeepStrictEqual(needsOf(job), ['plan', 'approve']) ||
          // With its own condition, the job could run after a skipped or refused approval.
          job.if !== undefined ||
          job.steps.every(step => step.with?.['approved'] !== APPROVED),
      )
      .map(({ name }) => name),

  // Enterprise Server has no hosted runners, only those that its variables name.
  'runners of the repository variables, one for pull requests alone': context =>
    jobsOf(context)
      .filter(named => named.job.uses === undefined && named.job['runs-on'] !== runnerOf(named))
      .map(({ name }) => name),

  // In a repository that was made from this template, the project's own tests would judge its owner's files.
  "the project's own jobs only where `scope` allows them": context =>
    jobsOf(context)
      .filter(({ name, workflow }) => PROJECT.has(workflow.file) && !name.endsWith('/scope'))
      .filter(({ name, job }) => {
        const always = name === 'nightly.yml/table' ? 'always() && ' : '';
        const otherPart = /\/(starrocks|table)$/.test(name) ? 'others' : 'stories';
        const part = name.startsWith('nightly.yml') ? ` && inputs.part != '${otherPart}'` : '';
        const wanted = `${always}needs.scope.outputs.${name === 'ci.yml/test' ? 'quick' : 'all'} == 'true'${part}`;
        if (name === 'nightly.yml/laptops') return job.if !== LAPTOPS_ONLY_IF_WANTED;
        // A release is skipped with the job that it needs.
        return job.if !== (name === 'release.yml/release' ? AFTER_GREEN_TESTS : wanted);
      })
      .map(({ name }) => name),

  // Without the step, the next run would take the cluster for one that has lost its key.
  'a record of each run that was skipped for lack of a key': context =>
    oursOf(context)
      .filter(({ name, job, step }) => {
        const skips = [
          'backup.yml/backup',
          'deploy-cluster.yml/plan',
          'drift.yml/drift',
          'window.yml/window',
        ].includes(name);
        const records = job.steps.some(
          one =>
            one.name === 'Not set up yet' &&
            one.if === `steps.${step.id}.outputs.not-set-up == 'true'`,
        );
        return skips !== (step.with?.['skip-until-set-up'] === true) || skips !== records;
      })
      .map(({ name }) => name),

  'a release only after all tests, also on real StarRocks': ({ workflows }) =>
    workflows
      .filter(({ file }) => file === 'release.yml')
      .filter(({ jobs: { tests, stories, release } }) => {
        const calls = [tests, stories].map(job => `${job?.uses} ${job?.with?.['part']}`);
        const commands = release?.steps.flatMap(
          step => /release\.mjs (\w+)/.exec(step.run ?? '')?.[1] ?? [],
        );
        return !isDeepStrictEqual(
          [calls, release?.needs, commands],
          [
            [`${NIGHTLY} others`, `${NIGHTLY} stories`],
            ['tests', 'stories'],
            ['judge', 'pack', 'publish'],
          ],
        );
      })
      .map(({ file }) => file),

  'real StarRocks of each series that gets fixes, and the change to the next': context =>
    jobsOf(context)
      .filter(({ name }) => name === 'nightly.yml/starrocks')
      .filter(({ job }) => {
        const newest = RELEASE_SERIES.filter(series => series.maintained).map(
          series => series.newestPatch,
        );
        const pairs = newest.map((release, at) => ({ release, next: newest[at + 1] ?? '' }));
        return !isDeepStrictEqual(job.strategy?.matrix['pair'], pairs);
      })
      .map(({ name }) => name),

  'machines for the head of main only': context =>
    jobsOf(context)
      .filter(({ name }) => JOBS[name]?.machines === true || name.endsWith('/clusters'))
      .filter(({ name, job, workflow }) => {
        const guarded = [job, ...needsOf(job).flatMap(id => workflow.jobs[id] ?? [])].some(
          one => one.if === MAIN,
        );
        const checkout = job.steps.find(using('actions/checkout'))?.with;
        // Only the whole history proves that a deploy does not replace a newer commit, and shows what a push has touched.
        const depth = /^(drift|backup|window)\.yml\/clusters$/.test(name) ? undefined : 0;
        return !guarded || checkout?.['ref'] !== 'main' || checkout['fetch-depth'] !== depth;
      })
      .map(({ name }) => name),

  'inputs that action.yml knows, and all that it requires': context =>
    oursOf(context)
      .filter(({ step }) => {
        const given = Object.keys(step.with ?? {});
        const required = Object.entries(context.action.inputs).filter(
          ([, input]) => input.required === true,
        );
        return (
          given.some(name => context.action.inputs[name] === undefined) ||
          required.some(([name]) => !given.includes(name))
        );
      })
      .map(({ name }) => name),

  'a mode that exists': context =>
    oursOf(context)
      .filter(({ name, step }) => {
        const mode = step.with?.['mode'];
        const known: readonly unknown[] = [
          'check',
          'review',
          'compile',
          'clusters',
          'update',
          ...VERB_NAMES,
        ];
        return name.startsWith('repair.yml')
          ? mode !== '${{ inputs.verb }}'
          : !known.includes(mode);
      })
      .map(({ name }) => name),

  'every secret for whoever reaches machines': context =>
    oursOf(context)
      .filter(({ name }) => JOBS[name]?.machines === true)
      .filter(({ name, step }) => {
        const secrets = name.startsWith('repair.yml') ? { ...SECRETS, ...NEXT_SECRET } : SECRETS;
        return Object.entries(secrets).some(([input, value]) => step.with?.[input] !== value);
      })
      .map(({ name }) => name),

  // Without them, the drift issue could not tell whether backups are late.
  'the keys of the bucket for whoever asks it': context =>
    oursOf(context)
      .filter(({ name }) => JOBS[name]?.machines === true && !/^(deploy|window)/.test(name))
      .filter(
        ({ name, step }) =>
          !isDeepStrictEqual(step.env, {
            ...BUCKET_KEYS,
            ...(name.startsWith('repair.yml') && RESTORE_SOURCE),
          }),
      )
      .map(({ name }) => name),

  'the verbs of the program, and a dry run unless somebody says otherwise': ({ workflows }) =>
    workflows
      .filter(({ file }) => file === 'repair.yml')
      .flatMap(({ file, on }) => (offers(on) ? [] : [file])),

  'every answer of the person handed on': context =>
    oursOf(context)
      .filter(({ name }) => name.startsWith('repair.yml'))
      .filter(({ name, step }) => {
        const answers = ['hosts', 'service', 'before', 'what', 'from', 'databases', 'reason'];
        const dryRun =
          name === 'repair.yml/plan'
            ? { 'for-approval': '${{ !inputs.dry-run }}' }
            : { 'dry-run': '${{ inputs.dry-run }}' };
        return [
          ...answers.map(one => [one, `\${{ inputs.${one} }}`] as const),
          ...Object.entries(dryRun),
        ].some(([input, value]) => step.with?.[input] !== value);
      })
      .map(({ name }) => name),

  'a gate that waits for all and passes with what succeeded or was skipped': context =>
    jobsOf(context)
      .filter(({ name }) => name === 'pull-request.yml/gate')
      .filter(({ job, workflow }) => {
        // `compile` runs only after `check` has failed.
        const others = Object.keys(workflow.jobs).filter(id => id !== 'gate' && id !== 'compile');
        return job.if !== 'always()' || !isDeepStrictEqual([...needsOf(job)].sort(), others.sort());
      })
      .map(({ name }) => name),

  'the history to compare a pull request with': context =>
    oursOf(context)
      .filter(
        ({ name }) => /^pull-request\.yml\/(check|plan)$/.test(name) || name.endsWith('/compile'),
      )
      .filter(({ job }) => job.steps.find(using('actions/checkout'))?.with?.['fetch-depth'] !== 0)
      .map(({ name }) => name),

  'what a run came to, for other jobs': context =>
    jobsOf(context)
      .filter(({ name }) =>
        ['deploy-cluster.yml/deploy', 'repair.yml/repair', 'drift.yml/drift'].includes(name),
      )
      .filter(({ name, job }) => {
        const step = name.split('/')[1];
        return ['changed', 'outcome'].some(
          output => job.outputs?.[output] !== `\${{ steps.${step}.outputs.${output} }}`,
        );
      })
      .map(({ name }) => name),

  'outputs that the Action has': ({ workflows, action }) =>
    workflows.flatMap(({ file, text }) =>
      [...text.matchAll(/steps\.[\w-]+\.outputs\.([\w-]+)/g)]
        .filter(
          ([text, output = '']) =>
            !text.startsWith('steps.scope.') && action.outputs[output] === undefined,
        )
        .map(([text]) => `${file}: ${text}`),
    ),

  // GitHub shows only the latest of two artifacts with the same name, so a re-run would hide the record of the first
  // attempt.
  'what is left behind kept, also when it failed or runs again': context =>
    Object.entries(KEPT)
      .filter(([job, { when, ...artifact }]) => {
        const [file = '', id = ''] = job.split('/');
        const { steps = [] } = context.workflows.find(one => one.file === file)?.jobs[id] ?? {};
        const upload = steps.find(using('actions/upload-artifact'));
        return upload?.if !== when || !isDeepStrictEqual(upload.with, artifact);
      })
      .map(([name]) => name),

  // The next jobs would start after a failure that is ignored. Only the upload of an artifact may fail.
  'no failure overlooked': ({ workflows }) =>
    workflows
      .filter(({ whole, jobs }) => {
        const uploads = Object.values(jobs).flatMap(({ steps = [] }) =>
          steps.filter(using('actions/upload-artifact')),
        );
        const excused = uploads.filter(step => step['continue-on-error'] !== undefined);
        return JSON.stringify(whole).split('"continue-on-error"').length - 1 > excused.length;
      })
      .map(({ file }) => file),

  // An upload fails while the account's storage is full, and GitHub would skip the repair that follows its plan.
  'no work blocked by an upload': ({ workflows }) =>
    workflows
      .filter(({ file }) => file !== 'nightly.yml')
      .filter(({ jobs }) =>
        Object.values(jobs)
          .flatMap(({ steps = [] }) => steps.filter(using('actions/upload-artifact')))
          .some(step => step['continue-on-error'] !== true),
      )
      .map(({ file }) => file),

  // Most schedules in the world start at minute 0, and GitHub drops some of them.
  'a schedule off the full hour': ({ workflows }) =>
    workflows
      .flatMap(({ file, on }) =>
        ((on['schedule'] ?? []) as readonly { readonly cron: string }[]).map(({ cron }) => ({
          file,
          cron,
        })),
      )
      .filter(({ cron }) => !/^[1-9]\d? /.test(cron))
      .map(({ file }) => file),

  // GitHub disables a whole file if its schedule was inactive for 60 days.
  'a schedule in a file of its own': ({ workflows }) =>
    workflows
      .filter(
        ({ on }) =>
          'schedule' in on && Object.keys(on).some(one => one === 'push' || one === 'pull_request'),
      )
      .map(({ file }) => file),
};

/** Current versions of upload-artifact fail on Enterprise Server, and would turn a successful deploy red. */
const TAKES_ARTIFACTS =
  "(github.server_url == 'https://github.com' || endsWith(github.server_url, '.ghe.com'))";

const KEPT = {
  'pull-request.yml/check': {
    when: `failure() && steps.check.outputs.patch != '' && ${TAKES_ARTIFACTS}`,
    name: 'generated.patch',
    path: '${{ steps.check.outputs.patch }}',
  },
  'deploy-cluster.yml/deploy': {
    when: `always() && steps.deploy.outputs.report != '' && ${TAKES_ARTIFACTS}`,
    name: "deploy-${{ inputs.cluster && format('{0}-', inputs.cluster) }}${{ github.run_attempt }}",
    path: '${{ steps.deploy.outputs.report }}',
  },
  'repair.yml/plan': {
    when: `always() && steps.plan.outputs.report != '' && ${TAKES_ARTIFACTS}`,
    name: "${{ inputs.verb }}${{ steps.plan.outputs.needs-approval == 'true' && '-plan' || '' }}-${{ github.run_attempt }}",
    path: '${{ steps.plan.outputs.report }}',
  },
  'repair.yml/repair': {
    when: `always() && steps.repair.outputs.report != '' && ${TAKES_ARTIFACTS}`,
    name: '${{ inputs.verb }}-${{ github.run_attempt }}',
    path: '${{ steps.repair.outputs.report }}',
  },
};

/** Returns true if repair asks for everything that it must know. */
function offers(on: Yaml): boolean {
  const { inputs } = on['workflow_dispatch'] as { readonly inputs: Readonly<Record<string, Yaml>> };
  const { verb, reason, 'dry-run': dryRun } = inputs;
  return (
    verb?.['type'] === 'choice' &&
    verb['default'] === 'plan' &&
    isDeepStrictEqual(verb['options'], CHOICES) &&
    dryRun?.['type'] === 'boolean' &&
    dryRun['default'] === true &&
    reason?.['type'] === 'string' &&
    reason['required'] === true
  );
}

/**
 * Returns the violations in these workflows, each as `rule: where`.
 * @param texts file name → text
 * @param actionText action.yml
 */
export function violations(texts: ReadonlyMap<string, string>, actionText: string): string[] {
  const action: ActionFile = parse(actionText);
  const workflows = [...texts].map(([file, text]) => parseWorkflow(file, text));
  return Object.entries(RULES).flatMap(([rule, broken]) =>
    broken({ workflows, action }).map(where => `${rule}: ${where}`),
  );
}
