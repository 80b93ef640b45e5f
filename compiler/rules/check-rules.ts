import type { Finding } from '../diagnostics/finding.ts';
import { uniqueBy } from '../diagnostics/unique.ts';
import { checkAddresses } from './addresses.ts';
import { checkBackup } from './backup.ts';
import { checkClientPorts } from './client-ports.ts';
import { checkConf } from './conf.ts';
import { checkConfNames } from './conf-names.ts';
import { checkConfPaths, checkJavaPaths } from './conf-paths.ts';
import { checkConfPorts } from './conf-ports.ts';
import { checkConfSecrets } from './conf-secrets.ts';
import { checkConfValues } from './conf-values.ts';
import { checkContainerFiles } from './container-files.ts';
import { checkContainerLimits } from './container-limits.ts';
import type { Draft } from './draft.ts';
import { checkEnvironment } from './environment.ts';
import { checkExtraHosts } from './extra-hosts.ts';
import { checkFolders } from './folders.ts';
import { checkFollowers } from './followers.ts';
import { checkImages } from './images.ts';
import { checkBrackets, checkIpv6 } from './ipv6.ts';
import { checkJavaOptions } from './java-options.ts';
import { checkLogLevel } from './log-level.ts';
import { checkLogRetention } from './log-retention.ts';
import { checkMasterHost } from './master-host.ts';
import { checkMemory } from './memory.ts';
import { checkMonitoring } from './monitoring.ts';
import { checkOneWay } from './one-way.ts';
import { checkPassword } from './password.ts';
import { checkProxy } from './proxy.ts';
import { checkReplication } from './replication.ts';
import { checkServices } from './services.ts';
import { checkSharedData } from './shared-data.ts';
import { checkSsh } from './ssh.ts';
import { checkCharacters } from './value-characters.ts';
import { checkVersion } from './version.ts';

const rules: readonly ((draft: Draft) => Finding[])[] = [
  checkAddresses,
  checkBrackets,
  checkIpv6,
  checkMasterHost,
  checkFollowers,
  checkReplication,
  checkSharedData,
  checkBackup,
  checkMonitoring,
  checkProxy,
  checkVersion,
  checkImages,
  checkPassword,
  checkServices,
  checkMemory,
  checkContainerLimits,
  checkFolders,
  checkConf,
  checkJavaOptions,
  checkConfPorts,
  checkClientPorts,
  checkConfPaths,
  checkJavaPaths,
  checkLogLevel,
  checkLogRetention,
  checkConfNames,
  checkConfValues,
  checkOneWay,
  checkEnvironment,
  checkConfSecrets,
  checkExtraHosts,
  checkContainerFiles,
  checkSsh,
];

/**
 * Returns the findings of the rules and the schema, but only one error for each mistake. If several errors point to one
 * place, a rule wins over `checkCharacters`, and both win over the schema.
 * @param schemaFindings the findings of the schema for the same file
 */
export function checkRules(draft: Draft, schemaFindings: readonly Finding[]): Finding[] {
  const all = rules.flatMap(rule => rule(draft));
  const byRules = uniqueBy(all, one => `${one.code} ${placeKey(one)}`);
  const byCharacters = elsewhere(checkCharacters(draft), byRules);
  const found = [...byRules, ...byCharacters];
  return [...found, ...elsewhere(schemaFindings, found)];
}

/** Returns the findings at places to which no error of `known` points. */
function elsewhere(findings: readonly Finding[], known: readonly Finding[]): Finding[] {
  const places = new Set(known.filter(({ code }) => code.startsWith('E_')).map(placeKey));
  return findings.filter(finding => !places.has(placeKey(finding)));
}

const placeKey = ({ at }: Finding): string => `${at.start}-${at.end}`;
