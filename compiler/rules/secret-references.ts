/** Explains a reference to a secret manager, where the name of a variable belongs. */
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { topLevelSchemas } from '../schema/cluster-yaml.ts';
import { resolveSchemaRef, type SchemaNode, schemaOfKey } from '../schema/keys.ts';
import type { YamlNode } from '../source/node.ts';
import { suggestEnvName } from './secret-detection.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** How 1Password, vals, sops, Vault, AWS and a shell refer to a secret. */
const REFERENCE =
  /^(?:(?:op|bw|pass|gopass|sops|vault|keyring|file|ref\+\w+):\/\/|vault:|ENC\[|arn:aws[\w-]*:(?:secretsmanager|ssm):|\$\(.*\)$)/;

const SOURCE_KEY = /^(command|cmd|exec|file|path)$/;

function isSecretReference(node: YamlNode): boolean {
  if (node.kind === 'map') return node.entries.keys().some(key => SOURCE_KEY.test(key));
  return node.kind === 'scalar' && REFERENCE.test(String(node.value));
}

/** A place for the name of a variable, with a name that would fit there. */
interface VariablePlace {
  readonly node: YamlNode;
  readonly example: string;
}

function variablePlaces(node: YamlNode, reference: SchemaNode): VariablePlace[] {
  const schema: SchemaNode = resolveSchemaRef(reference);
  const { 'x-kind': kind, examples = [], items, additionalProperties: ofOtherKeys } = schema;
  if (kind === 'variable') return [{ node, example: String(examples.at(-1) ?? 'MY_PASSWORD') }];
  if (node.kind === 'list')
    return items ? node.items.flatMap(item => variablePlaces(item, items)) : [];
  if (node.kind !== 'map') return [];

  return [...node.entries].flatMap(([name, { value }]) => {
    if (kind === 'variables') return { node: value, example: suggestEnvName(name) };

    const inner = schemaOfKey(schema, name) ?? ofOtherKeys;
    return typeof inner === 'object' ? variablePlaces(value, inner) : [];
  });
}

/** We follow no reference, because a commit could then run a command on a colleague's computer. */
export const checkSecretManagerReferences = ({ root }: UnvalidatedCluster): ClusterYamlFinding[] =>
  variablePlaces(root, { properties: topLevelSchemas } as SchemaNode)
    .filter(({ node }) => isSecretReference(node))
    .map(({ node, example }) => ({
      code: 'E_PASSWORD',
      at: node.at,
      message:
        'cluster.yaml names only the variable of a secret, and no secret manager, file or command.',
      hint: `Write for example \`${example}\`. In your shell, set ${example}_COMMAND to a command that prints the secret, such as \`op read op://…\`, or ${example}_FILE to its file. .github/actions/deploy/docs/secrets.md has examples.`,
    }));
