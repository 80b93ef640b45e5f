/** The mode `history`: shows who has changed what. */

import { readClusterHistory } from '../features/history/cluster-history.ts';
import { historySummary, renderHistory } from '../features/history/history-screen.ts';
import { problemText } from '../report/note-renderers.ts';
import { prepareRunWithOptionalPassword } from '../run/inputs/optional-password.ts';
import { rejectInputsNotTaken } from '../run/inputs/verb-inputs.ts';
import { clusterFromStepInputs, runInputFromActionInputs } from './inputs.ts';
import { appendJobSummary, failJob, isActionInput, printToJobLog, stepInput } from './job.ts';
import { adviseOnCluster } from './place.ts';

export async function showHistory(): Promise<void> {
  rejectInputsNotTaken('history', ['hosts'], name => (isActionInput(name) ? stepInput(name) : ''));
  adviseOnCluster(clusterFromStepInputs().clusterYamlPath);

  const options = await prepareRunWithOptionalPassword(runInputFromActionInputs('status'));
  const { problems, ...history } = await readClusterHistory(options);

  printToJobLog(renderHistory(history, 'details', Date.now()));
  await appendJobSummary(
    historySummary(options.desired.cluster.cluster, history, problems, Date.now()),
  );
  for (const problem of problems) failJob(problemText(problem));
}
