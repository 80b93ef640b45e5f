import { Ajv } from 'ajv';
import { parse } from 'yaml';
import schema from '#compiler/cluster.schema.json' with { type: 'json' };
import { ANNOTATION_KEYWORDS } from '#compiler/schema/keys.ts';

const ajv = new Ajv({ strict: true, allowUnionTypes: true, allErrors: true });
ajv.addVocabulary([...ANNOTATION_KEYWORDS]);
const accepts = ajv.compile(schema);

/** What an editor underlines in a file, which it reads as YAML 1.2 too. */
export function underlined(text: string): string[] {
  accepts(parse(text, { version: '1.2' }));
  return (accepts.errors ?? []).map(({ instancePath, message }) => `${instancePath} ${message}`);
}
