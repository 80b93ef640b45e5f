/** Writes our sentences for a reader on GitHub, who has the form of the workflow `repair`, and maybe no terminal. */
import { wordsOfSpelledCommand } from '#compiler/base/command-text.ts';
import { type Remedy, type WayOut, wordsOfRemedy } from '#compiler/base/way-out.ts';
import { shortenText } from '../base/safe-text/visible.ts';
import { escapeMarkdown, MAX_TEXT_LENGTH } from './markdown.ts';
import { type FormInputs, formInputsOf, formInputsPhrase } from './repair-form.ts';

export interface PlaceOnGitHub {
  /** Such as `https://github.com/acme/infra`; null if it is unknown, and then nothing is a link. */
  readonly repositoryUrl: string | null;
  /** The cluster's folder in clusters/; '' for the cluster at the top. */
  readonly clusterFolder: string;
  readonly clusterYamlPath: string;
  /** The branch on which the reader would edit the cluster file. */
  readonly branch: string;
}

let place: PlaceOnGitHub | null = null;

/** Makes all further advice fit this place; null for a terminal, where advice stays as it is. */
export function setPlaceOnGitHub(given: PlaceOnGitHub | null): void {
  place = given;
}

/** How a page marks up the parts of a sentence. */
interface Markup {
  readonly text: (text: string) => string;
  readonly code: (text: string) => string;
  readonly form: () => string;
  readonly clusterFile: () => string;
}

/** Only these characters mean nothing between backticks, also in a table's cell or in a line of HTML. */
const HARMLESS_AS_CODE = /^[\p{L}\p{N} _.,:;=/'"{}()+…-]+$/u;

const MARKDOWN: Markup = {
  text: escapeMarkdown,
  code: text =>
    HARMLESS_AS_CODE.test(text) ? `\`${text}\`` : `<code>${escapeMarkdown(text)}</code>`,
  form: () => linkTo('**repair**', 'actions/workflows/repair.yml'),
  clusterFile: () => linkTo('cluster.yaml', `edit/${place?.branch}/${place?.clusterYamlPath}`),
};

/** Logs and annotations show neither markup nor links. */
const PLAIN: Markup = {
  text: text => text,
  code: text => `\`${text}\``,
  form: () => 'the workflow repair',
  clusterFile: () => 'cluster.yaml',
};

function linkTo(label: string, path: string): string {
  if (place?.repositoryUrl == null) return label;

  // encodeURIComponent leaves brackets, which would end the link.
  const encodePart = (part: string) =>
    encodeURIComponent(part).replaceAll('(', '%28').replaceAll(')', '%29');
  return `[${label}](${place.repositoryUrl}/${path.split('/').map(encodePart).join('/')})`;
}

const formInputsHere = (words: readonly string[]): FormInputs | null =>
  formInputsOf(words, place?.clusterFolder ?? '');

const spellForm = (inputs: FormInputs, markup: Markup): string =>
  `${markup.form()} ${formInputsPhrase(inputs, markup.code)}`;

/** Returns markdown such as "**repair** with verb `diagnose`" for the words of a command; '' if the form cannot do that. */
export function formAsMarkdown(words: readonly string[]): string {
  const inputs = formInputsHere(words);
  return inputs === null ? '' : spellForm(inputs, MARKDOWN);
}

/** Splits a text so that the parts at odd indexes are those between backticks. */
const splitAtCode = (text: string): string[] => text.split(/`([^`\n]+)`/);

function respell(text: string, markup: Markup): string {
  const parts = splitAtCode(text).map((part, index) => {
    if (index % 2 === 0) return markup.text(part);

    const words = wordsOfSpelledCommand(part);
    if (words === undefined) return markup.code(part);

    const inputs = formInputsHere(words);
    return inputs === null ? `${markup.code(part)} (in a terminal)` : spellForm(inputs, markup);
  });
  return parts.join('');
}

/** Returns a sentence of ours as markdown. Its commands become the form's inputs, and all other text stays text. */
export const sentenceAsMarkdown = (text: string): string =>
  place === null ? escapeMarkdown(text) : respell(shortenText(text, MAX_TEXT_LENGTH), MARKDOWN);

/** The same for a log or an annotation. */
export const sentenceForJobLog = (text: string): string =>
  place === null ? text : respell(text, PLAIN);

/** Returns a hint as markdown. It links to the cluster file, and adds how to do on GitHub what the hint only names. */
export function adviceAsMarkdown(hint: string, waysOut: readonly WayOut[] = []): string {
  if (place === null) return escapeMarkdown(hint);

  const text = (part: string) =>
    part.split(CLUSTER_FILE).map(escapeMarkdown).join(MARKDOWN.clusterFile());
  const sentences = respell(shortenText(hint, MAX_TEXT_LENGTH), { ...MARKDOWN, text });
  return [sentences, ...missingDirections(hint, waysOut)].join(' ');
}

/** The name by itself, and not as the end of a path. */
const CLUSTER_FILE = /(?<!\S)cluster\.yaml/;

/** A hint may say just "restart it" or "remove the host", because the reader of a terminal knows how. */
function missingDirections(hint: string, waysOut: readonly WayOut[]): string[] {
  const isEdit = (remedy: Remedy) => 'edit' in remedy;
  const isWorkOnMachine = (remedy: Remedy) => 'fix' in remedy && remedy.fix !== 'other';

  // The merge of an edit deploys it, so such a way needs no form.
  const runs = waysOut
    .filter(way => !way.some(isEdit))
    .flatMap(way => way.map(wordsOfRemedy))
    .flatMap(words => (words && formInputsHere(words)) ?? []);
  const spellsCommand = splitAtCode(hint).some(part => wordsOfSpelledCommand(part) !== undefined);
  const run = spellsCommand ? undefined : (runs.find(inputs => inputs.needsUntickedBox) ?? runs[0]);

  const remedies = waysOut.flat();
  const lacksLink = remedies.some(isEdit) && !CLUSTER_FILE.test(hint);
  return [
    ...(remedies.some(isWorkOnMachine) ? ['Work by hand needs a terminal.'] : []),
    ...(run === undefined ? [] : [`For that, run ${spellForm(run, MARKDOWN)}.`]),
    ...(lacksLink ? [`Make the edit in ${MARKDOWN.clusterFile()}.`] : []),
  ];
}
