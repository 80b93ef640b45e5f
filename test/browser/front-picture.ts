/**
 * The picture on the front page: a change of cluster.yaml, and the program's comment on it. Pixels differ between machines,
 * so the PNG carries the page that it shows, and a check compares that text instead.
 */
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { crc32 } from 'node:zlib';
import { diffLines } from 'diff';
import { reviewChange } from '#deploy/planner/review/review.ts';
import { planComment } from '#deploy/report/plan-comment.ts';
import { sides } from '../unit/planner/review/sides.ts';
import { Browser, hasBrowser } from './browser.ts';
import { commentHtml, LOOK, WIDTH } from './github-page.ts';

export const FRONT_PICTURE = '.github/pull-request.png';

const FRAMES = `
body { font-size: 13px; padding: 8px; } h2 { font-size: 1.2em; margin: 0; } h3 { font-size: 1.1em; margin: 8px 0; }
section { border: 1px solid #d1d9e0; border-radius: 6px; overflow: hidden; } section + section { margin-top: 8px; }
header { background: #f6f8fa; border-bottom: 1px solid #d1d9e0; padding: 4px 16px; color: #59636e; }
article { padding: 12px 16px 0; } p { margin: 0 0 8px; } table { margin-bottom: 12px; } th, td strong { white-space: nowrap; }
pre { margin: 0; padding: 1px 16px; border-radius: 0; background: none; font-size: 12px; } pre.added { background: #dafbe1; }
`;

/** Returns the added lines of a file as GitHub shows them, after one unchanged line. */
function additionHtml(base: string, head: string): string {
  const lines = diffLines(base, head).flatMap(({ added, value }) => {
    const texts = value.trimEnd().split('\n');
    return added
      ? texts.map(text => `<pre class="added">+ ${text}</pre>`)
      : [`<pre>  ${texts.at(-1)}</pre>`];
  });
  return lines.join('\n');
}

/** Returns the page that the picture must show today. It ends after the first table of the comment. */
export function frontPictureHtml(): string {
  const [, base = ''] =
    /```yaml\n(cluster:[\s\S]*?)```/.exec(readFileSync('README.md', 'utf8')) ?? [];
  const head = `${base}  - { address: 192.168.1.13, fe: none }\ndefaults: { be: { mem_limit: 48G } }\n`;
  const comment = planComment(reviewChange(sides(base, head)), {
    commit: '9f2c41d07be3',
    baseCommit: '5a8e60c3d1f4',
  });
  const [beginning] = /^## .*?\|\n\n/ms.exec(comment) ?? [];
  if (beginning === undefined)
    throw new Error(`The comment has no headline with a table below it:\n${comment}`);
  return `<!doctype html><meta charset="utf-8"><style>${LOOK}${FRAMES}</style>
<section><header>cluster.yaml</header>${additionHtml(base, head)}</section>
<section><header><b>github-actions</b> commented</header><article>${commentHtml(beginning)}</article></section>`;
}

/** The type of PNG's chunk for text in UTF-8, our keyword, and the empty fields for compression and language. */
const CHUNK_START = Buffer.from('iTXtSource\0\0\0\0\0');
const CHUNK_TYPE_BYTES = 4;
const END_CHUNK_BYTES = 12;

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4);
  bytes.writeUInt32BE(value);
  return bytes;
}

function withSource(png: Buffer, html: string): Buffer {
  const chunk = Buffer.concat([CHUNK_START, Buffer.from(html)]);
  return Buffer.concat([
    png.subarray(0, -END_CHUNK_BYTES),
    uint32(chunk.length - CHUNK_TYPE_BYTES),
    chunk,
    uint32(crc32(chunk)),
    png.subarray(-END_CHUNK_BYTES),
  ]);
}

/** Returns the page from which the committed picture was drawn, or null if there is no such picture. */
export function drawnHtml(): string | null {
  if (!existsSync(FRONT_PICTURE)) return null;
  const png = readFileSync(FRONT_PICTURE);
  const at = png.indexOf(CHUNK_START);
  if (at < 0) return null;
  return png.toString(
    'utf8',
    at + CHUNK_START.length,
    at + CHUNK_TYPE_BYTES + png.readUInt32BE(at - 4),
  );
}

/** Draws the picture anew if it is stale. Only then does it need a browser. @throws if there is none */
export async function refreshFrontPicture(): Promise<void> {
  const html = frontPictureHtml();
  if (drawnHtml() === html) return;
  if (!hasBrowser())
    throw new Error(`${FRONT_PICTURE} is stale. Install chromium, and run this again.`);
  const browser = new Browser();
  try {
    const { picture } = await browser.look(html, WIDTH);
    writeFileSync(FRONT_PICTURE, withSource(picture, html));
  } finally {
    await browser.close();
  }
}
