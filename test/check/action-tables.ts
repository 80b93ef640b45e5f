import { readFileSync } from 'node:fs';
import { parse } from 'yaml';
import { cell, code, table } from './markdown-table.ts';

interface Described {
  readonly description: string;
  readonly required?: boolean;
  readonly default?: string;
}

interface Action {
  readonly inputs: Readonly<Record<string, Described>>;
  readonly outputs: Readonly<Record<string, Described>>;
}

const action = (): Action => parse(readFileSync('.github/actions/deploy/action.yml', 'utf8'));

function standard({ required, default: value = '' }: Described): string {
  if (required) return 'required';
  return value === '' ? '' : code(value);
}

export const inputsTable = (): string =>
  table(
    ['input', 'default', 'meaning'],
    Object.entries(action().inputs).map(([name, input]) => [
      code(name),
      standard(input),
      cell(input.description),
    ]),
  );

export const outputsTable = (): string =>
  table(
    ['output', 'meaning'],
    Object.entries(action().outputs).map(([name, { description }]) => [
      code(name),
      cell(description),
    ]),
  );
