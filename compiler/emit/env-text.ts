/** Keys and values of an env file. The entrypoints and Compose read no quotes there, so no value may need any. */
export type Env = Readonly<Record<string, string | number>>;

const plain = /^[A-Za-z0-9_.,:;/%@+[\]-]*$/;

/**
 * Renders KEY=value lines.
 * @throws if a value could be read as syntax, which means that a rule is missing
 */
export function envText(env: Env): string {
  let text = '';
  for (const key in env) {
    const value = env[key];
    if (!plain.test(String(value))) throw new Error(`${key} would need quotes: ${JSON.stringify(value)}`);
    text += `${key}=${value}\n`;
  }
  return text;
}

/** Returns an env text without the lines of these keys. */
export const without = (text: string, keys: ReadonlySet<string>): string =>
  text
    .split('\n')
    .filter(line => !keys.has(line.slice(0, line.indexOf('='))))
    .join('\n');
