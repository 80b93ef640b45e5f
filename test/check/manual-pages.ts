import { readdirSync } from 'node:fs';
import { MANUAL_FOLDER } from '#deploy/features/install/manual.ts';

export const manualPages = (): string[] =>
  readdirSync(MANUAL_FOLDER).map(name => `${MANUAL_FOLDER}/${name}`);

/** Returns a page that nobody edits by hand. @param source the file to edit instead */
export const generatedPage = (source: string, title: string, blocks: readonly string[]): string =>
  `${[`<!-- Written by \`npm run docs\` from ${source}. -->`, `# ${title}`, ...blocks].join('\n\n')}\n`;
