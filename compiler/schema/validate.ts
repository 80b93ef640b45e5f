import type { DefinedError, ValidateFunction } from 'ajv';
import type { SourceFinding } from '../diagnostics/finding.ts';
import { toPlainData, type YamlNode } from '../source/node.ts';
import { compileSchema } from './compile-schema.ts';
import { explainSchemaError } from './explain.ts';
import schema from './keys.json' with { type: 'json' };
import { ANNOTATION_KEYWORDS } from './keys.ts';

let compiled: ValidateFunction | undefined;

/** Checks the file against the schema. Returns a finding for each violation, at its place in the file. */
export function validateAgainstSchema(root: YamlNode): SourceFinding[] {
  compiled ??= compileSchema(schema, {
    allErrors: true,
    verbose: true,
    allowUnionTypes: true,
    keywords: ANNOTATION_KEYWORDS,
  });
  if (compiled(toPlainData(root))) return [];
  // The cast is safe, because the schema has no keywords of its own that could fail.
  const errors = (compiled.errors ?? []) as DefinedError[];
  // A value of the wrong type also fails `enum`, so report only the type.
  const mistyped = new Set(errors.filter(({ keyword }) => keyword === 'type').map(({ instancePath }) => instancePath));
  return errors
    .filter(({ keyword, instancePath }) => keyword !== 'enum' || !mistyped.has(instancePath))
    .map(error => explainSchemaError(error, root));
}
