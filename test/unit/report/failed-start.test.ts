import { expect, it } from 'vitest';
import { timeoutProblem } from '#deploy/planner/plan/timeout.ts';
import { readOnlyView } from '#deploy/planner/world/cluster-view.ts';
import { renderRunSummaryScreen } from '#deploy/report/run-screen.ts';
import { addNodeDiagnosisToProblem } from '#deploy/run/waits/waits.ts';
import { FEW_FILES, WRONG_VALUE } from '../diagnose/failed-starts.ts';
import { BE, desired, diagnosed, worldWith } from '../diagnose/sick.ts';
import { report } from './sample.ts';

const crashing = { container: { state: 'restarting', health: 'starting', restarts: 6 } } as const;

/** The screen of a deploy that has waited in vain for a BE with this log. */
async function failedDeploy(log: string): Promise<string> {
  const v = readOnlyView(desired, worldWith(BE, crashing));
  const wait = {
    reason: `the leader shows ${BE} alive`,
    hosts_to_observe: ['10.0.0.2'],
    limit_seconds: 0,
  };
  const over = timeoutProblem(v, {
    kind: 'wait',
    service: 'starrocks-be',
    limit_key: 'be_ready',
    ...wait,
  });
  const nodes = v.backends.filter(({ key }) => key === BE);
  const problem = await addNodeDiagnosisToProblem({ logs: async () => log }, over, nodes, v);
  return renderRunSummaryScreen(report({ outcome: 'failed', problems: [problem] }), 'never');
}

it('the screen of a failed start shows the whole line that names the cause, and what to change', async () => {
  expect(await failedDeploy(FEW_FILES)).toMatchInlineSnapshot(`
    "analytics: deploy failed on 10.0.0.2.

    ✗ Timed out after 0 s (\`timeouts.be_ready\`) waiting until the leader shows
      10.0.0.2/starrocks-be alive. E_NOT_READY
      | 10.0.0.2/starrocks-be: Alive=false; container restarting, starting; from its
        log:
      | File descriptor number is less than 60000. Please use (ulimit -n) to set a
        value equal or greater than 60000
      | file descriptors limit is too small
      | … 5 more lines
      10.0.0.2/starrocks-be: Its container may open fewer files than a BE demands.
      Raise \`ulimits.nofile\` in cluster.yaml to \`min_file_descriptor_number\` or
      more: 60000, unless \`be_conf\` sets it. Then deploy again.
    "
  `);
});

it('the screen of a failed start skips the log lines before the first error, so that the error is visible', async () => {
  expect(await failedDeploy(WRONG_VALUE)).toContain(
    " log:\n  | Invalid value of config 'be_service_threads': ' 1.5'\n  | error read config file.\n",
  );
});

it('the screen of a failed start shows the end of the log if the log contains no error', async () => {
  const log = Array.from({ length: 20 }, (_, at) => `step ${at + 1}`).join('\n');
  expect(await failedDeploy(log)).toContain(
    ' log:\n  | step 18\n  | step 19\n  | step 20\n  | … 17 more lines\n',
  );
});

it('the screen of a failed start has no log section if the log is empty', async () => {
  expect(await failedDeploy('')).toMatchInlineSnapshot(`
    "analytics: deploy failed on 10.0.0.2.

    ✗ Timed out after 0 s (\`timeouts.be_ready\`) waiting until the leader shows
      10.0.0.2/starrocks-be alive. E_NOT_READY
      | 10.0.0.2/starrocks-be: Alive=false; container restarting, starting
      Find the cause with \`npm run repair -- diagnose\` and \`logs\`, fix it, and
      deploy again.
    "
  `);
});

it('`diagnose` shows the restart count and the fatal log line of a crashing BE, even if the cause is unknown', () => {
  const log =
    'F20261226 07:49:09.475435 139980530626944 starrocks_main.cpp:263] All disks are broken, exit';
  const diagnoses = diagnosed(BE, { ...crashing, log });
  expect(
    renderRunSummaryScreen(report({ mode: 'diagnose', outcome: 'differs', diagnoses }), 'never'),
  ).toContain(
    '✗ BE on 10.0.0.2: The process exits soon after each start.\n  | 6 restarts: All disks are broken, exit\n',
  );
});
