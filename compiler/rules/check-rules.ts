import { type ClusterYamlFinding, uniqueBy } from '../diagnostics/diagnostic.ts';
import { checkAcceptedWarnings } from './accepted-warnings.ts';
import { checkAccounts } from './accounts.ts';
import { checkHostAddresses } from './addresses.ts';
import { checkBackupDatabases, checkBackupSettings } from './backup.ts';
import { checkCanary } from './canary.ts';
import { checkConf } from './conf.ts';
import { checkConfNames, checkIrreversibleSettings } from './conf-names.ts';
import { checkConfPaths } from './conf-paths.ts';
import { checkConfValues } from './conf-values.ts';
import { checkContainerFiles } from './container-files.ts';
import { checkContainerLimits, checkExtraHosts } from './container-options.ts';
import { checkContainerEnvAndSecrets } from './environment.ts';
import { checkFirewall } from './firewall.ts';
import { checkFolders } from './folders.ts';
import { checkImages, checkVersion } from './images-and-version.ts';
import { checkBracketedIpv6, checkIpv6 } from './ipv6.ts';
import { checkJavaOptions } from './java-options.ts';
import { checkJavaPaths } from './java-paths.ts';
import { checkLogLevel, checkLogRetention } from './logs.ts';
import { checkMemory } from './memory.ts';
import { checkMistypedAddresses } from './mistyped-addresses.ts';
import { checkMonitoring } from './monitoring.ts';
import { checkNotify } from './notify.ts';
import { checkConfPorts, checkEphemeralPorts } from './ports.ts';
import { checkProxy } from './proxy.ts';
import { checkRestartWindow } from './restart-window.ts';
import { checkSecretManagerReferences } from './secret-references.ts';
import { checkConfSecrets, checkPassword } from './secret-variables.ts';
import { checkSharedData } from './shared-data.ts';
import { checkSsh } from './ssh.ts';
import { checkTimeZones } from './time-zones.ts';
import {
  checkFollowerLocations,
  checkFollowers,
  checkMasterHost,
  checkMaxUnavailable,
  checkReplication,
  checkServices,
} from './topology.ts';
import { checkSeriesIsKnown } from './unknown-series.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';
import { checkValueCharacters } from './value-characters.ts';
import { checkVariableValues } from './variable-values.ts';

const RULES: readonly ((draft: UnvalidatedCluster, previous: unknown) => ClusterYamlFinding[])[] = [
  // It comes first, because other rules would take a reference for the secret itself.
  checkSecretManagerReferences,
  checkHostAddresses,
  checkBracketedIpv6,
  checkIpv6,
  checkMasterHost,
  checkFollowers,
  checkFollowerLocations,
  checkReplication,
  checkMaxUnavailable,
  checkRestartWindow,
  checkNotify,
  checkSharedData,
  checkBackupSettings,
  checkBackupDatabases,
  checkMonitoring,
  checkAcceptedWarnings,
  checkProxy,
  checkFirewall,
  checkVersion,
  checkSeriesIsKnown,
  checkImages,
  checkCanary,
  checkPassword,
  checkAccounts,
  checkServices,
  checkMemory,
  checkContainerLimits,
  checkFolders,
  checkConf,
  checkJavaOptions,
  checkConfPorts,
  checkEphemeralPorts,
  checkConfPaths,
  checkJavaPaths,
  checkLogLevel,
  checkLogRetention,
  checkConfNames,
  checkConfValues,
  checkVariableValues,
  checkIrreversibleSettings,
  checkContainerEnvAndSecrets,
  checkTimeZones,
  checkConfSecrets,
  checkExtraHosts,
  checkContainerFiles,
  checkSsh,
];

/**
 * Returns the findings of the rules and the schema, but only one error for each mistake. If several errors point to one
 * place, a rule wins over `checkValueCharacters`, and both win over the schema. But the characters of a text do not
 * matter where no text belongs.
 * @param schemaFindings the findings of the schema for the same file
 * @param previous parsed JSON of the previous cluster.json, or undefined
 */
export function checkRules(
  draft: UnvalidatedCluster,
  schemaFindings: readonly ClusterYamlFinding[],
  previous: unknown,
): ClusterYamlFinding[] {
  const mistypedAddresses = checkMistypedAddresses(draft, previous);
  // The other rules take such an address for a name, and would report a mix of names and addresses.
  const otherFindings = RULES.flatMap(rule => rule(draft, previous)).filter(
    ({ code }) => mistypedAddresses.length === 0 || code !== 'E_ADDRESS_NAME',
  );
  const byRules = uniqueBy(
    [...mistypedAddresses, ...otherFindings],
    finding => `${finding.code} ${placeKey(finding)}`,
  );

  const typeErrors = schemaFindings.filter(({ code }) => code === 'E_TYPE');
  const byCharacters = withoutReportedPlaces(checkValueCharacters(draft), [
    ...byRules,
    ...typeErrors,
  ]);

  const findings = [...byRules, ...byCharacters];
  return [...findings, ...withoutReportedPlaces(schemaFindings, findings)];
}

/** Returns the findings at places to which no error of `reported` points. */
function withoutReportedPlaces(
  findings: readonly ClusterYamlFinding[],
  reported: readonly ClusterYamlFinding[],
): ClusterYamlFinding[] {
  const places = new Set(reported.filter(({ code }) => code.startsWith('E_')).map(placeKey));
  return findings.filter(finding => !places.has(placeKey(finding)));
}

const placeKey = ({ at }: ClusterYamlFinding): string => `${at.start}-${at.end}`;
