/**
 * `npm run bench [-- NAME …]`: the project's figures, as ratios and counts of one run. A few have a limit.
 */
import { storyRelease, storyReleases } from '../e2e/played-releases.ts';
import { aroundBackup } from './around-backup.ts';
import { backUpManyTables } from './backup-tables.ts';
import { checkBackup } from './check-backup.ts';
import { clientRetry } from './client-retry.ts';
import { firstDeploy } from './first-deploy.ts';
import { growth, refusals } from './growth.ts';
import { largeCatalog, largeStatus } from './large-catalog.ts';
import { growthOfRuns } from './large-cluster/times.ts';
import { leaderTurn, rolloutCost } from './leader-turn.ts';
import { manyAccounts } from './many-accounts.ts';
import { patchUpgradeCost } from './patch-upgrade-cost.ts';
import { replicaStates } from './replica-states.ts';
import { startTimes } from './start-times.ts';
import { doctorBesideOlder, reviewBesideOlder, statusBesideOlder } from './status-beside-older.ts';
import { supportLogs } from './support-logs.ts';
import { changeOfRelease, restartsByRack, restartsOfBackends } from './under-writes.ts';
import { withData } from './with-data.ts';

const benches: Readonly<Record<string, () => Promise<string[]> | AsyncIterable<string>>> = {
  start: startTimes,
  growth,
  'growth-of-runs': growthOfRuns,
  refusals,
  status: statusBesideOlder,
  doctor: doctorBesideOlder,
  review: reviewBesideOlder,
  'be-restarts': restartsOfBackends,
  racks: restartsByRack,
  'large-catalog': largeCatalog,
  'large-status': largeStatus,
  'replica-states': replicaStates,
  'patch-release': changeOfRelease,
  'patch-cost': patchUpgradeCost,
  'leader-turn': leaderTurn,
  'restart-cost': () => rolloutCost([storyRelease()]),
  'upgrade-cost': () => rolloutCost(storyReleases()),
  'client-retry': clientRetry,
  'first-deploy': firstDeploy,
  logs: supportLogs,
  'backup-check': checkBackup,
  'backup-tables': backUpManyTables,
  backup: aroundBackup,
  'with-data': withData,
  accounts: manyAccounts,
};

const wanted = process.argv.slice(2);
const unknown = wanted.filter(name => benches[name] === undefined);
if (unknown.length > 0)
  throw new Error(`no bench is called ${unknown.join(', ')}: ${Object.keys(benches).join(', ')}`);
for (const [name, bench] of Object.entries(benches)) {
  if (wanted.length > 0 && !wanted.includes(name)) continue;
  process.stdout.write(`${name}\n`);
  for await (const line of await bench()) process.stdout.write(`  ${line}\n`);
}
// A connection that was closing when its lab went would keep this process for minutes.
process.exit();
