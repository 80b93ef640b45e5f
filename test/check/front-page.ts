/** The parts of README.md that `npm run docs` writes. */
import { readFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { MANUAL_INDEX_PATH } from '#deploy/features/install/manual.ts';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { sides } from '../unit/planner/review/sides.ts';
import { table } from './markdown-table.ts';

/** Returns the program's comment on a change of the front page's cluster.yaml, up to its second chapter, as a quotation. */
export function sampleComment(): string {
  const [, base = ''] = /```yaml\n(cluster:[\s\S]*?)```/.exec(readFileSync('README.md', 'utf8')) ?? [];
  const head = `${base}  - { address: 192.168.1.13, fe: none }\ndefaults: { be: { mem_limit: 48G } }\n`;
  const text = planComment(reviewChange(sides(base, head)), { commit: '9f2c41d07be3', base: '5a8e60c3d1f4' });
  const [headline = '', steps = ''] = text.slice(text.indexOf('\n## ') + 1).split(/^(?=### |<details>)/m);
  return `${headline}${steps}`.trimEnd().replace(/^#+/gm, '####').replace(/^/gm, '> ').replace(/ +$/gm, '');
}

/** Returns one row for each chapter of the manual's index, with the links to its pages. */
export function pagesTable(): string {
  const chapters = readFileSync(MANUAL_INDEX_PATH, 'utf8').split(/^## /m).slice(1);
  const rows = chapters.map(chapter => {
    const links = [...chapter.matchAll(/\[(.+?)\]\((.+?)\)/g)];
    return [
      chapter.slice(0, chapter.indexOf('\n')),
      links.map(([, title, page]) => `[${title}](${dirname(MANUAL_INDEX_PATH)}/${page})`).join(' · '),
    ];
  });
  return table(['topic', 'pages'], rows);
}
