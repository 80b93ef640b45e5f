/** Keys and values of an env file. The entrypoints and Compose read no quotes there, so no value may need any. */
export type EnvValues = Readonly<Record<string, string | number>>;

const SAFE_ENV_VALUE = /^[A-Za-z0-9_.,:;/%@+[\]-]*$/;

/**
 * Renders KEY=value lines.
 * @throws if a value could be read as syntax, which means that a rule is missing
 */
export function renderEnvFile(env: EnvValues): string {
  let text = '';
  for (const key in env) {
    const value = env[key];
    if (!SAFE_ENV_VALUE.test(String(value))) throw new Error(`${key} would need quotes: ${JSON.stringify(value)}`);
    text += `${key}=${value}\n`;
  }
  return text;
}

/** Returns an env text without the lines of these keys. */
export const withoutEnvKeys = (text: string, keys: ReadonlySet<string>): string =>
  text
    .split('\n')
    .filter(line => !keys.has(line.slice(0, line.indexOf('='))))
    .join('\n');
