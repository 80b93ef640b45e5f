/** The table of README.md that `npm run docs` writes. */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { MANUAL_INDEX_PATH } from '#deploy/features/install/manual.ts';
import { table } from './markdown-table.ts';

/** Returns one row for each chapter of the manual's index, with the links to its pages. */
export function pagesTable(): string {
  const chapters = readFileSync(MANUAL_INDEX_PATH, 'utf8').split(/^## /m).slice(1);
  const rows = chapters.map(chapter => {
    const links = [...chapter.matchAll(/\[(.+?)\]\((.+?)\)/g)];
    return [
      chapter.slice(0, chapter.indexOf('\n')),
      links
        .map(([, title, page]) => `[${title}](${dirname(MANUAL_INDEX_PATH)}/${page})`)
        .join(' · '),
    ];
  });
  return table(['topic', 'pages'], rows);
}
