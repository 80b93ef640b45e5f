/**
 * `npm run docs` writes what is made from data for people: the pages about keys and codes, the tables and statements of
 * other pages, the npm scripts of the commands, the verbs of the workflow `repair` and of the Action, the hover text of
 * editors, and the picture on the front page. Tests compare them. It also tries the examples of keys: does an edit do what
 * the schema says?
 */
import { readdirSync, readFileSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { fileURLToPath } from 'node:url';
import { editorSchema } from '#compiler/forms/editor-schema.ts';
import { MANUAL_FOLDER, MANUAL_INDEX_PATH } from '#deploy/features/install/manual.ts';
import { createUserStatements } from '#deploy/remote/starrocks/settings/deploy-user.ts';
import { refreshFrontPicture } from '../browser/front-picture.ts';
import { misjudged } from '../unit/compiler/front/edits.ts';
import { inputsTable, outputsTable } from './action-tables.ts';
import { codePages } from './code-pages.ts';
import {
  COMMAND_TABLES,
  SCRIPT_NAMES,
  scriptNamesText,
  withCommandScripts,
} from './command-scripts.ts';
import { pagesTable } from './front-page.ts';
import { dataChecksText, nodeChecksText } from './health-entries.ts';
import { withHoverText } from './hover-text.ts';
import { keyPages } from './keys-table.ts';
import { manualPages } from './manual-pages.ts';
import { portsTable } from './ports-table.ts';
import { releasesTable } from './releases-table.ts';
import { verbsTable, withChoices, withModes } from './verbs-table.ts';

/** Every README that people write. There must be no `.github/README.md`: GitHub would show it as the front page. */
export const READMES = [
  'README.md',
  'compiler/README.md',
  MANUAL_INDEX_PATH,
  '.github/actions/deploy/src/README.md',
  '.github/workflows/README.md',
  'test/README.md',
];

/** The pages that GitHub offers to contributors. */
export const COMMUNITY_PAGES = ['.github/CONTRIBUTING.md', '.github/SECURITY.md'];

/** The pages that test/README.md is the index of. */
export const testPages = (): string[] => readdirSync('test/docs').map(name => `test/docs/${name}`);

const SOURCE_DOCS = '.github/actions/deploy/internals';
const sourcePages = (): string[] => [
  ...readdirSync(SOURCE_DOCS).map(name => `${SOURCE_DOCS}/${name}`),
  '.github/actions/deploy/src/stored/formats.md',
];

/** Returns all documentation pages by their paths. */
export const pageTexts = (): ReadonlyMap<string, string> =>
  new Map(
    [...READMES, ...COMMUNITY_PAGES, ...manualPages(), ...testPages(), ...sourcePages()].map(
      path => [path, readFileSync(path, 'utf8')],
    ),
  );

/** Returns the pages that are written whole, by their paths. */
export const generatedPages = (): ReadonlyMap<string, string> =>
  new Map(
    [...keyPages(), ...codePages()].map(([name, text]) => [`${MANUAL_FOLDER}/${name}`, text]),
  );

export const REPAIR = '.github/workflows/repair.yml';
export const ACTION = '.github/actions/deploy/action.yml';
export const KEYS = 'compiler/schema/keys.json';
/** What editors read: it also accepts the forms that the compiler takes. */
export const SCHEMA = 'compiler/cluster.schema.json';
export const schemaOf = (keys: string): string =>
  `${JSON.stringify(editorSchema(JSON.parse(keys)), null, 2)}\n`;

/** By the name in the comments around each: `<!-- verbs: … -->` and `<!-- /verbs -->`. */
export const TABLES: Readonly<Record<string, () => string>> = {
  ...COMMAND_TABLES,
  checks: nodeChecksText,
  dataChecks: dataChecksText,
  pages: pagesTable,
  ports: portsTable,
  releases: releasesTable,
  verbs: verbsTable,
  inputs: inputsTable,
  outputs: outputsTable,
  rights: () => {
    const statements = createUserStatements({
      user: 'starrocks_ha',
      identifiedClause: "BY 'PASSWORD'",
      isSharedData: true,
    });
    return `\`\`\`sql\n${statements.map(one => `${one};`).join('\n')}\n\`\`\``;
  },
};

export const withTables = (readme: string): string =>
  readme.replace(
    /(<!-- (\w+):[^>]*-->\n)[\s\S]*?(<!-- \/\2 -->)/g,
    (section, open: string, name: string, close: string) => {
      const table = TABLES[name];
      return table === undefined ? section : `${open}\n${table()}\n\n${close}`;
    },
  );

async function rewrite(path: string, change: (text: string) => string): Promise<void> {
  await writeFile(path, change(await readFile(path, 'utf8')));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  await rewrite('package.json', withCommandScripts);
  await writeFile(SCRIPT_NAMES, scriptNamesText());
  await rewrite(REPAIR, withChoices);
  await rewrite(ACTION, withModes);
  for (const [path, text] of generatedPages()) await writeFile(path, text);
  for (const [path, text] of pageTexts()) await writeFile(path, withTables(text));
  await rewrite(KEYS, withHoverText);
  await writeFile(SCHEMA, schemaOf(await readFile(KEYS, 'utf8')));
  await refreshFrontPicture();
  const wrong = misjudged();
  if (wrong.length > 0) throw new Error(`${KEYS}:\n${wrong.join('\n')}`);
}
