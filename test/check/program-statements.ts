import { readdirSync, readFileSync } from 'node:fs';
import { parseSync, Visitor } from 'vite';

/** Only these folders may send SQL. */
const FOLDERS = ['remote/starrocks', 'features'].map(name => `.github/actions/deploy/src/${name}`);

/** Stands for a part of a statement that the program computes. */
export const COMPUTED = '…';

const STATEMENT =
  /^(ADMIN|ALTER|BACKUP|CANCEL|CREATE|DELETE|DESC|DROP|GRANT|INSERT|KILL|RECOVER|RESTORE|REVOKE|SELECT|SET|SHOW|UPDATE|USE) /;

/** Messages also begin with the name of a statement, but they end as a sentence does. */
const isSentence = (text: string): boolean => text.endsWith('.');

/** Returns every text in the program's sources that is a statement, or the beginning of one. */
export function programStatements(): string[] {
  const files = FOLDERS.flatMap(folder =>
    readdirSync(folder, { recursive: true, encoding: 'utf8' }).map(file => `${folder}/${file}`),
  );
  const texts = files.filter(file => file.endsWith('.ts')).flatMap(textsOf);
  return [...new Set(texts.filter(text => STATEMENT.test(text) && !isSentence(text)))].sort();
}

function textsOf(file: string): string[] {
  const texts: string[] = [];
  new Visitor({
    Literal: ({ value }) => void (typeof value === 'string' && texts.push(value)),
    TemplateLiteral: ({ quasis }) =>
      void texts.push(quasis.map(({ value }) => value.cooked).join(COMPUTED)),
  }).visit(parseSync(file, readFileSync(file, 'utf8')).program);
  return texts;
}
