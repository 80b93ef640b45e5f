/** The pages of the user manual. They are installed in a user's repository at the same paths as in this project. */

import accounts from '../../../docs/accounts.md';
import action from '../../../docs/action.md';
import approvals from '../../../docs/approvals.md';
import backup from '../../../docs/backup.md';
import backupBucket from '../../../docs/backup-bucket.md';
import backupContents from '../../../docs/backup-contents.md';
import beRestarts from '../../../docs/be-restarts.md';
import clients from '../../../docs/clients.md';
import clusterYaml from '../../../docs/cluster-yaml.md';
import codes from '../../../docs/codes.md';
import codesClusterYaml from '../../../docs/codes-cluster-yaml.md';
import codesConnections from '../../../docs/codes-connections.md';
import codesDiagnoses from '../../../docs/codes-diagnoses.md';
import codesMachines from '../../../docs/codes-machines.md';
import codesPlan from '../../../docs/codes-plan.md';
import codesRuns from '../../../docs/codes-runs.md';
import codesWarnings from '../../../docs/codes-warnings.md';
import commands from '../../../docs/commands.md';
import containers from '../../../docs/containers.md';
import deadMachine from '../../../docs/dead-machine.md';
import deploy from '../../../docs/deploy.md';
import disasterRecovery from '../../../docs/disaster-recovery.md';
import disks from '../../../docs/disks.md';
import figures from '../../../docs/figures.md';
import firewall from '../../../docs/firewall.md';
import github from '../../../docs/github.md';
import healthChecks from '../../../docs/health-checks.md';
import healthChecksData from '../../../docs/health-checks-data.md';
import history from '../../../docs/history.md';
import importPage from '../../../docs/import.md';
import json from '../../../docs/json.md';
import keys from '../../../docs/keys.md';
import keysFeatures from '../../../docs/keys-features.md';
import keysHosts from '../../../docs/keys-hosts.md';
import keysNodes from '../../../docs/keys-nodes.md';
import leave from '../../../docs/leave.md';
import machines from '../../../docs/machines.md';
import monitoring from '../../../docs/monitoring.md';
import notify from '../../../docs/notify.md';
import objectStorage from '../../../docs/object-storage.md';
import onCall from '../../../docs/on-call.md';
import otherCi from '../../../docs/other-ci.md';
import passwords from '../../../docs/passwords.md';
import prepareMachines from '../../../docs/prepare-machines.md';
import pullRequests from '../../../docs/pull-requests.md';
import repair from '../../../docs/repair.md';
import replaceMachines from '../../../docs/replace-machines.md';
import requirements from '../../../docs/requirements.md';
import restarts from '../../../docs/restarts.md';
import restore from '../../../docs/restore.md';
import schedules from '../../../docs/schedules.md';
import secrets from '../../../docs/secrets.md';
import security from '../../../docs/security.md';
import settings from '../../../docs/settings.md';
import severalClusters from '../../../docs/several-clusters.md';
import ssh from '../../../docs/ssh.md';
import troubleshooting from '../../../docs/troubleshooting.md';
import update from '../../../docs/update.md';
import upgrade from '../../../docs/upgrade.md';
import windows from '../../../docs/windows.md';
import index from '../../../README.md';

export const MANUAL_INDEX_PATH = '.github/actions/deploy/README.md';
export const MANUAL_FOLDER = '.github/actions/deploy/docs';

const PAGES: Readonly<Record<string, string>> = {
  'action.md': action,
  'approvals.md': approvals,
  'backup-bucket.md': backupBucket,
  'backup-contents.md': backupContents,
  'backup.md': backup,
  'be-restarts.md': beRestarts,
  'clients.md': clients,
  'cluster-yaml.md': clusterYaml,
  'codes-cluster-yaml.md': codesClusterYaml,
  'codes-connections.md': codesConnections,
  'codes-diagnoses.md': codesDiagnoses,
  'codes-machines.md': codesMachines,
  'codes-plan.md': codesPlan,
  'codes-runs.md': codesRuns,
  'codes-warnings.md': codesWarnings,
  'codes.md': codes,
  'commands.md': commands,
  'containers.md': containers,
  'dead-machine.md': deadMachine,
  'deploy.md': deploy,
  'disaster-recovery.md': disasterRecovery,
  'disks.md': disks,
  'figures.md': figures,
  'github.md': github,
  'health-checks-data.md': healthChecksData,
  'health-checks.md': healthChecks,
  'history.md': history,
  'import.md': importPage,
  'json.md': json,
  'keys-features.md': keysFeatures,
  'keys-hosts.md': keysHosts,
  'keys-nodes.md': keysNodes,
  'keys.md': keys,
  'leave.md': leave,
  'machines.md': machines,
  'monitoring.md': monitoring,
  'notify.md': notify,
  'object-storage.md': objectStorage,
  'on-call.md': onCall,
  'other-ci.md': otherCi,
  'passwords.md': passwords,
  'prepare-machines.md': prepareMachines,
  'pull-requests.md': pullRequests,
  'repair.md': repair,
  'replace-machines.md': replaceMachines,
  'requirements.md': requirements,
  'restarts.md': restarts,
  'restore.md': restore,
  'schedules.md': schedules,
  'secrets.md': secrets,
  'security.md': security,
  'firewall.md': firewall,
  'settings.md': settings,
  'accounts.md': accounts,
  'several-clusters.md': severalClusters,
  'ssh.md': ssh,
  'troubleshooting.md': troubleshooting,
  'update.md': update,
  'upgrade.md': upgrade,
  'windows.md': windows,
};

/** The text of each page of the manual, by its path in the repository. */
export const MANUAL_PAGES: Readonly<Record<string, string>> = Object.fromEntries([
  [MANUAL_INDEX_PATH, index],
  ...Object.entries(PAGES).map(([name, text]) => [`${MANUAL_FOLDER}/${name}`, text]),
]);
