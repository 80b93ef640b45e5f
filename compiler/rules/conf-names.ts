import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { nearestMatch } from '../diagnostics/nearest.ts';
import {
  type ConfFile,
  isKnownConfKey,
  knownConfKeys,
  NON_GLOBAL_VARIABLES,
} from '../releases/known-settings.ts';
import { IRREVERSIBLE_SETTINGS, isAtLeast, seriesOf } from '../releases/release-table.ts';
import { isSupportedName, supportedNames } from '../releases/setting-table.ts';
import { type ConfLine, confValueText } from '../schema/settings.ts';
import { isCompilerOwnedKey, whyConfKeyIsForbidden } from './conf.ts';
import { type ConfLineOfRelease, confLinesByRelease } from './node-releases.ts';
import { isCertainSecret, suggestEnvName } from './secret-detection.ts';
import { isStorageKey } from './storage-conf.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Warns of lines that belong elsewhere or are misspelt: StarRocks ignores every key that it does not know. */
export const checkConfNames = (draft: UnvalidatedCluster): ClusterYamlFinding[] => [
  ...draft.variables.flatMap(checkVariable),
  ...confLinesByRelease(draft).flatMap(checkKeyName),
];

function checkKeyName({ name, key, file, release }: ConfLineOfRelease): ClusterYamlFinding[] {
  if (!/^[a-z]/.test(name) || isCompilerOwnedKey(name) || isKnownConfKey(file, name, release))
    return [];

  const hint = hintForUnknownKey(name, file);
  const message = `StarRocks ignores \`${name}\`: ${file.replace('_', '.')} has no such key.`;
  return hint === undefined ? [] : [{ code: 'W_CONF_KEY', at: key, message, hint }];
}

/**
 * Returns a hint for a conf key that StarRocks does not know. Returns undefined if the key resembles nothing known,
 * because a newer release may have it.
 */
function hintForUnknownKey(name: string, file: ConfFile): string | undefined {
  if (NON_GLOBAL_VARIABLES.has(name)) return hintForFixedVariable(name);
  if (file === 'be_conf' && isStorageKey(name))
    return 'Object storage is described once, under `shared_data`: move it there.';

  const otherFile = file === 'fe_conf' ? 'be_conf' : 'fe_conf';
  if (isKnownConfKey(otherFile, name)) return hintToMove(name, otherFile, otherFile);
  if (isSupportedName('variable', name))
    return 'It is a SQL variable: write it under `variables`, at the top of the file.';

  const nearest = nearestName(name, knownConfKeys(file));
  if (nearest === undefined) return undefined;
  return `Did you mean \`${nearest}\`? ${whyConfKeyIsForbidden(nearest, file)?.hint ?? ''}`.trim();
}

/** Sends a key to its own conf file, unless that would refuse it too. */
function hintToMove(name: string, file: ConfFile, place: string): string {
  const refusal = whyConfKeyIsForbidden(name, file)?.hint;
  if (refusal !== undefined) return refusal;
  if (!isCertainSecret(name, 'any')) return `Write it under \`${place}\`.`;

  return isStorageKey(name)
    ? 'Delete the line. The keys of object storage belong in `shared_data.secrets`.'
    : `Write \`${file.replace('conf', 'secrets')}: { ${name}: ${suggestEnvName(name)} }\` under \`defaults\`.`;
}

/** Returns the hint for a variable that `variables` refuses. */
const hintForFixedVariable = (name: string): string =>
  ['lower_case_table_names', 'enable_table_name_case_insensitive'].includes(name)
    ? 'Delete the line. Only a new cluster can ignore the case of table names: before its first deploy, write `enable_table_name_case_insensitive: true` under `defaults.fe_conf`.'
    : 'Delete the line.';

const nearestName = (name: string, names: ReadonlySet<string>): string | undefined =>
  nearestMatch(name, [...names], name.length < 15 ? 1 : 2);

/**
 * Checks the name of a global variable. An unknown name that resembles no known one passes: a newer release may have
 * it, and the deploy asks StarRocks.
 */
function checkVariable({ name, key: at }: ConfLine): ClusterYamlFinding[] {
  if (NON_GLOBAL_VARIABLES.has(name))
    return [
      {
        code: 'E_VALUE',
        at,
        message: `\`SET GLOBAL\` cannot change \`${name}\`.`,
        hint: hintForFixedVariable(name),
      },
    ];
  if (isSupportedName('variable', name)) return [];

  const message = `StarRocks has no variable \`${name}\`.`;
  const hint = hintForUnknownVariable(name);
  if (!/^[a-z][a-z0-9_]*$/.test(name))
    return [
      {
        code: 'E_VALUE',
        at,
        message,
        hint: hint ?? 'A name has lower-case letters, digits and `_`.',
      },
    ];
  return hint === undefined ? [] : [{ code: 'W_VARIABLE', at, message, hint }];
}

function hintForUnknownVariable(name: string): string | undefined {
  const files = (['fe_conf', 'be_conf'] as const).filter(file => isKnownConfKey(file, name));
  // An FE has `enable_http_auth` too, but only a BE may switch it on.
  const file = name === 'enable_http_auth' ? files.at(-1) : files[0];
  if (file !== undefined) return hintToMove(name, file, `defaults.${file}`);

  const nearest = nearestName(name.replace(/^(@@)?global[. ]/i, ''), supportedNames('variable'));
  if (nearest === undefined) return undefined;
  return NON_GLOBAL_VARIABLES.has(nearest)
    ? hintForFixedVariable(nearest)
    : `Did you mean \`${nearest}\`?`;
}

/** Warns of settings with which BEs write data that older releases cannot read. */
export const checkIrreversibleSettings = ({
  hosts,
  starrocks: { version },
}: UnvalidatedCluster): ClusterYamlFinding[] =>
  hosts
    .flatMap(({ be_conf }) => be_conf)
    .flatMap(({ name, key, value }): ClusterYamlFinding[] => {
      const setting = IRREVERSIBLE_SETTINGS.find(irreversible => irreversible.name === name);
      if (setting === undefined || confValueText(value) !== setting.value) return [];
      if (!isAtLeast(version?.value ?? '', setting.sinceRelease)) return [];

      const message = `With \`${name}\`, BEs write data that releases before ${seriesOf(setting.sinceRelease)} cannot read: you cannot roll back, even after you delete the line.`;
      return [
        {
          code: 'W_CONF_KEY',
          at: key,
          message,
          hint: 'Delete the line now if you may need to roll back.',
        },
      ];
    });
