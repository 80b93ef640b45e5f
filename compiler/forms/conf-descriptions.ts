/** Describes the settings of `fe_conf` and `be_conf` for editors, which complete their names and show these texts. */
import {
  type ConfFile,
  type ConfValueKind,
  confValueKind,
  knownConfKeys,
} from '../releases/known-settings.ts';
import { settingDefault, takesEffectWithoutRestart } from '../releases/live-settings.ts';
import { RECOMMENDED_RELEASE } from '../releases/release-table.ts';
import { declarationIn } from '../releases/setting-table.ts';
import { whyConfKeyIsForbidden } from '../rules/conf.ts';
import { isCertainSecret } from '../rules/secret-detection.ts';

const KIND_SENTENCES: Readonly<Record<ConfValueKind, string>> = {
  truth: '`true` or `false`.',
  whole: 'A whole number.',
  number: 'A number.',
  memory: 'A size or a percentage.',
};

function describeSetting(file: ConfFile, name: string): string {
  const node = file === 'fe_conf' ? 'fe' : 'be';
  const kind = confValueKind(file, name, RECOMMENDED_RELEASE);
  const byDefault = settingDefault(node, name, RECOMMENDED_RELEASE);
  const isLive = takesEffectWithoutRestart(node, name, RECOMMENDED_RELEASE);

  const facts = [
    ...(byDefault ? [`the default is \`${byDefault}\``] : []),
    `a change needs ${isLive ? 'no' : 'a'} restart`,
  ];
  const sentence =
    declarationIn(node, name, RECOMMENDED_RELEASE) === undefined
      ? `${RECOMMENDED_RELEASE} does not have it.`
      : `In ${RECOMMENDED_RELEASE}, ${facts.join(', and ')}.`;
  return kind === undefined ? sentence : `${KIND_SENTENCES[kind]} ${sentence}`;
}

/** Returns a schema without any restriction for each setting that a user may write into this file. */
export const confDescriptions = (
  file: ConfFile,
): Readonly<Record<string, { readonly description: string }>> =>
  Object.fromEntries(
    [...knownConfKeys(file)]
      .filter(name => !whyConfKeyIsForbidden(name, file) && !isCertainSecret(name, 'any'))
      .toSorted()
      .map(name => [name, { description: describeSetting(file, name) }]),
  );
