import { diffGeneratedFolder, type GeneratedFolderDiff } from '../remote/repository/check-generated.ts';
import { checkAnnotations, checkSummary } from '../report/check-summary.ts';
import { allClustersIfNoneSelected, type ClusterFiles, clusterFilesToProcess } from './inputs.ts';
import { annotateJob, appendJobSummary, failJob, setOutputs } from './job.ts';
import { ReportFolder } from './report-folder.ts';

/**
 * Checks that the generated/ folder of each cluster is up to date with its cluster.yaml. Needs no secret or machine.
 */
export async function checkGeneratedFoldersInWorkflow(): Promise<void> {
  const folder = await ReportFolder.open('check');
  const checked: GeneratedFolderDiff[] = [];
  for (const cluster of clusterFilesToProcess(allClustersIfNoneSelected())) checked.push(await checkCluster(cluster));
  const whole = checked.map(({ patch }) => patch).join('');
  const patch = whole === '' ? '' : await folder.write('generated.patch', whole);
  const changed = checked.some(isStale);
  const outcome = changed || checked.some(isInvalid) ? 'failed' : 'converged';
  setOutputs({ changed, outcome, patch, report: folder.path });
}

const isStale = ({ differences }: GeneratedFolderDiff): boolean => differences.length > 0;
const isInvalid = ({ diagnostics }: GeneratedFolderDiff): boolean => diagnostics.some(one => one.severity === 'error');

async function checkCluster({ file, generated }: ClusterFiles): Promise<GeneratedFolderDiff> {
  const found = await diffGeneratedFolder(file, generated);
  annotateJob(checkAnnotations(found, file));
  await appendJobSummary(checkSummary(found, file, generated));
  if (isInvalid(found)) failJob(`${file} has errors; see the annotations.`);
  else if (isStale(found))
    failJob(`${generated} is not what ${file} compiles to. Run \`npm run compile\` and commit it.`);
  return found;
}
