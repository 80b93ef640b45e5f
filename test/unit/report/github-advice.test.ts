import { Marked } from 'marked';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { quoteCommand, setClusterOfCommands } from '#compiler/base/command-text.ts';
import { byHand, command, DEPLOY, way, worded, yamlLine } from '#compiler/base/way-out.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { driftFailures, driftIssueWithAlert } from '#deploy/report/drift-alert.ts';
import { driftIssue, driftKey } from '#deploy/report/drift-issue.ts';
import {
  adviceAsMarkdown,
  sentenceForJobLog,
  setPlaceOnGitHub,
} from '#deploy/report/github-advice.ts';
import { jobSummary } from '#deploy/report/job-summary.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { hostileReview, hostileTexts } from '../planner/review/hostile.ts';
import { sides, three, yaml } from '../planner/review/sides.ts';
import { HEALTHY, hostile, report } from './sample.ts';

const REPOSITORY = 'https://github.com/acme/infra';
const FORM = `[**repair**](${REPOSITORY}/actions/workflows/repair.yml)`;
const FILE = `[cluster.yaml](${REPOSITORY}/edit/main/cluster.yaml)`;
const atTop = {
  repositoryUrl: REPOSITORY,
  clusterFolder: '',
  clusterYamlPath: 'cluster.yaml',
  branch: 'main',
};
const NOW = '2026-11-23T12:00:00.000Z';

beforeEach(() => setPlaceOnGitHub(atTop));

afterEach(() => {
  setPlaceOnGitHub(null);
  setClusterOfCommands(null);
});

describe('on GitHub, a command', () => {
  it.each([
    [
      command('restart', { host: '10.0.0.12' }).text,
      'verb `restart`, hosts `10.0.0.12` and the box unticked',
    ],
    [command('diagnose').text, 'verb `diagnose`'],
    [command('status', {}, { details: '' }).text, 'verb `verify`'],
    [command('drop', {}, { reason: 'a port' }).text, 'verb `drop` and the box unticked'],
    [command('restore', {}, { '': 'all' }).text, 'verb `restore`, what `all` and the box unticked'],
    [
      command('deploy', {}, { 'revert-secrets': '' }).text,
      'verb `deploy`, what `revert-secrets` and the box unticked',
    ],
    [
      command('recover', {}, { lost: '10.0.0.1,10.0.0.2', 'accept-loss': '' }).text,
      'verb `recover`, hosts `10.0.0.1,10.0.0.2`, what `accept-loss` and the box unticked',
    ],
    [quoteCommand('backup --list'), 'verb `restore`'],
    [quoteCommand('history'), 'verb `history`'],
  ])('%s becomes the inputs of the form', (text, inputs) => {
    expect(adviceAsMarkdown(`Run ${text}.`)).toBe(`Run ${FORM} with ${inputs}.`);
    expect(sentenceForJobLog(`Run ${text}.`)).toBe(`Run the workflow repair with ${inputs}.`);
  });

  it.each([
    quoteCommand('trust'),
    quoteCommand('backup --prove'),
    quoteCommand('restore sales.orders --swap'),
  ])('%s, which the form cannot run, says that it needs a terminal', text => {
    expect(adviceAsMarkdown(`Run ${text}.`)).toBe(`Run ${text} (in a terminal).`);
  });

  it("names the cluster's folder, and an edit links to its file on the branch of the pull request", () => {
    setClusterOfCommands(() => ['--cluster', 'staging']);
    const clusterYamlPath = 'clusters/staging/cluster.yaml';
    setPlaceOnGitHub({ ...atTop, clusterFolder: 'staging', clusterYamlPath, branch: 'ada/fix(1)' });

    expect(adviceAsMarkdown(`Edit cluster.yaml, or run ${quoteCommand('start')}.`)).toBe(
      `Edit [cluster.yaml](${REPOSITORY}/edit/ada/fix%281%29/${clusterYamlPath}), or run ${FORM} with verb \`start\`, cluster \`staging\` and the box unticked.`,
    );
  });
});

it.each([
  [
    way`${worded({ run: 'restart', host: '10.0.0.12' }, 'restart it')}.`,
    `Restart it. For that, run ${FORM} with verb \`restart\`, hosts \`10.0.0.12\` and the box unticked.`,
  ],
  [
    way`Set ${yamlLine('allow_outage', true)}, and ${DEPLOY}.`,
    `Set \`allow_outage: true\`, and deploy. Make the edit in ${FILE}.`,
  ],
  [way`${byHand('mount', 'mount the disk')}.`, 'Mount the disk. Work by hand needs a terminal.'],
])(
  'advice in plain words gets its directions for GitHub: $hint',
  ({ hint, ways_out }, markdown) => {
    expect(adviceAsMarkdown(hint, ways_out)).toBe(markdown);
  },
);

describe('a BE that is down', () => {
  const down = (kind: 'dead' | 'silent') =>
    ({
      kind,
      severity: 'error',
      node: '10.0.0.2/starrocks-be',
      expected: 'up',
      found: kind,
      hint: '',
    }) as const;
  const drift = (...kinds: ('dead' | 'silent')[]) =>
    report({ mode: 'drift', outcome: 'differs', steps: [], findings: kinds.map(down) });

  it('is one row of the issue, whose first line is the verdict', () => {
    const verdict = 'analytics takes reads and writes, but the BE on 10.0.0.2 is down.';
    const start = {
      title: 'start it',
      host: '10.0.0.2',
      service: 'starrocks-be',
      reason: 'it has exited',
    };
    const steps = [{ ...start, outcome: 'planned', started: null, ended: null } as const];
    const found = {
      ...drift('dead', 'silent'),
      steps,
      headline: 'starts 1 BE',
      diagnoses: [
        {
          node: '10.0.0.2/starrocks-be',
          code: 'D_STOPPED',
          seen: '',
          cause: '',
          todo: '',
        } as const,
      ],
      unhealthy_nodes: ['10.0.0.2/starrocks-be'],
      assessment: { ...HEALTHY, state: 'degraded', verdict: [verdict], nodes: [] } as const,
    };

    const lines = driftIssue(found, null, NOW)?.body.split('\n') ?? [];

    expect(lines[1]).toBe(verdict);
    expect(lines.filter(line => line.startsWith('| 10.0.0.2'))).toHaveLength(1);
  });

  it('is one failure, before and after the leader has noticed', () => {
    const keys = [drift('silent'), drift('dead', 'silent')].map(found =>
      driftFailures(found).map(driftKey),
    );

    expect(keys).toEqual([['10.0.0.2/starrocks-be dead'], ['10.0.0.2/starrocks-be dead']]);
    expect(driftIssueWithAlert(drift('dead', 'silent'), null, [], NOW)?.alert?.comment).toContain(
      'has 1 new failure.',
    );
  });
});

describe('untrusted text in advice', () => {
  const review = reviewChange(sides(yaml(three), yaml([...three, '192.168.1.13'])));
  const pages = (text: string) => [
    jobSummary(hostile(text)),
    jobSummary({ ...hostile(text), outcome: 'differs', logs: [{ name: text, text }] }),
    driftIssue(hostile(text), null, NOW)?.body ?? '',
    planComment(hostileReview(review, text), { commit: '', baseCommit: '', warnings: [text] }),
  ];
  /** Returns the elements of a page, apart from code, with the targets of its links. */
  const elementsOf = (markdown: string) =>
    new Marked({ gfm: true })
      .parse(markdown, { async: false })
      .match(/<(?!\/|code|!--)[^\s>]+(?: href="[^"]*")?/g);

  it.each(hostileTexts.map(text => text.slice(0, 80).trim()))(
    '%j adds no element and no link, also as code',
    text => {
      for (const given of [text, `\`${text}\``, `a \`\`${text}\` b \``])
        expect(pages(given).map(elementsOf)).toEqual(pages('innocent').map(elementsOf));
    },
  );
});
