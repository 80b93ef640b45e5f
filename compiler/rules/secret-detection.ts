import { jsonField } from '../contract/read-cluster-json.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { type ConfLine, type ConfLines, confValueText } from '../schema/settings.ts';
import type { Located, Span } from '../source/node.ts';

const SECRET_NAME =
  /^(?!enable_).*(passwo?r?d|pwd|secret|(secret|access|shared|private|master)_key|(auth|sas)_token|_sk)$/i;

/** Tells whether StarRocks keeps a secret under this key of fe.conf or be.conf, for example `ssl_keystore_password`. */
const isSecretKey = (name: string): boolean => SECRET_NAME.test(name);

/** The name of an environment variable that holds a secret, as a pattern. */
export const ENV_NAME_PATTERN = '[A-Z_][A-Z0-9_]*';
const ENV_NAME = new RegExp(`^${ENV_NAME_PATTERN}$`);

/**
 * Whether a name has the upper-case form of an environment variable. StarRocks' conf keys are in lower case, so this
 * tells the two apart in `fe_secrets` and `be_secrets`.
 */
export const isEnvVariableName = (name: string): boolean => ENV_NAME.test(name);

/** The lines of `fe_secrets` or `be_secrets` that belong into the conf file. */
export const confSecrets = (secrets: ConfLines): ConfLines =>
  secrets.filter(({ name }) => !isEnvVariableName(name));

/** The lines of `fe_secrets` or `be_secrets` that are environment variables. */
export const envSecrets = (secrets: ConfLines): ConfLines =>
  secrets.filter(({ name }) => isEnvVariableName(name));

/** The environment variable that we propose for a secret: `AWS_S3_SECRET_KEY` for `aws.s3.secret_key`. */
export const suggestEnvName = (name: string): string => name.toUpperCase().replaceAll(/\W/g, '_');

export const isAwsAccessKey = (text: string): boolean => /^(AKIA|ASIA)[A-Z0-9]{16}$/.test(text);

/** Further forms that only secrets have: a private key, a token of GitHub, a JSON web token, a login in a URL. */
const SECRET_FORM =
  /-----BEGIN [A-Z ]*PRIVATE KEY|^gh[a-z]_\w{30,}$|^eyJ[\w-]+\.[\w-]+\.|:\/\/[^\s/:@]+:[^\s/@]+@/;

export const isCertainSecret = (name: string, value: string): boolean =>
  isSecretKey(name) || isAwsAccessKey(value) || SECRET_FORM.test(value);

/** Matches a URL with a user part, which may be a token. Azure URLs are exempt: they have a container's name there. */
const URL_WITH_USER = /(?<!(?:abfs|wasb)s?:)\/\/[^\s/]*@/;

/**
 * Whether a value is certainly or probably a secret. A path under a name such as GOOGLE_APPLICATION_CREDENTIALS does
 * not count, because it only names a file.
 */
const isLikelySecret = (name: string, value: string): boolean =>
  isCertainSecret(name, value) ||
  URL_WITH_USER.test(value) ||
  (/TOKEN|CREDENTIAL/.test(name) && !value.startsWith('/'));

/** Finds `name=value` with a secret in JVM options or in a URL, such as `-Djavax.net.ssl.trustStorePassword=…`. */
export const secretProperties = (text: string): (readonly [name: string, value: string])[] =>
  [...text.matchAll(/(?<![\w.-])([\w.-]+)=(?=([^\s"']+))/g)]
    .map(([, name = '', value = '']) => [name, value] as const)
    .filter(([name, value]) => isLikelySecret(name.replaceAll('.', '_'), value));

/**
 * Returns the secret parts of a setting's value: the values of secret `name=value` pairs inside it, or else the whole
 * value if that is a secret. Returns [] if there is no secret.
 */
export function secretsIn(name: string, value: string): string[] {
  const parts = isSecretKey(name) ? [] : secretProperties(value).map(([, secret]) => secret);
  return parts.length === 0 && isLikelySecret(name, value) ? [value] : parts;
}

/** Whether a setting or variable may hold a secret. Such a value is never displayed, and an import never writes it. */
export const holdsSecret = (name: string, value: string): boolean =>
  secretsIn(name, value).length > 0;

export const HIDDEN_VALUE = '…';

/** Returns the value, or `…` if it may be a secret, because hints end up in logs. */
export const hideIfSecret = (name: string, value: string): string =>
  holdsSecret(name, value) ? HIDDEN_VALUE : value;

/**
 * Whether a line of cluster.yaml certainly holds a secret. This is stricter than `holdsSecret`, because a mere guess
 * must not keep a file from compiling.
 */
export const isSurelySecret = ({ name, value }: ConfLine): boolean =>
  isCertainSecret(name, confValueText(value));

/**
 * Returns a finding about a secret in cluster.yaml, without quoting the secret.
 * @param remedy says how to keep the secret out of git. If it is given the finding is an error, otherwise a warning.
 */
export const plaintextSecretFinding = (
  name: string,
  at: Span,
  remedy?: string,
): ClusterYamlFinding => ({
  code: remedy === undefined ? 'W_CONF_SECRET' : 'E_CONF_SECRET',
  at,
  message: `\`${name}\` holds a secret, and everybody who can read this repository can read it.`,
  hint: `${remedy ?? 'Keep the repository private.'} If other people could read it before, change the secret.`,
});

const SECRET_PATTERNS_IN_FILES = [
  /-----BEGIN [A-Z ]*PRIVATE KEY-----/,
  // A password or secret as a property in Hadoop's XML, and as a line of a properties file.
  /<name>[^<]*(password|secret)[^<]*<\/name>\s*<value>[^<$]/i,
  /^[\w.-]*(password|secret)[\w.-]*\s*[=:]\s*[^\s$]/im,
];

/** Tells whether the text of a configuration file holds a secret. */
export const fileTextHasSecret = (text: string): boolean =>
  SECRET_PATTERNS_IN_FILES.some(pattern => pattern.test(text));

/**
 * Reports secrets that are written in plain text under `fe_env` or `be_env`.
 * @param owner the key under which the hint tells the user to put them
 */
export const checkPlaintextEnvSecrets = (
  variables: ConfLines,
  owner: 'fe_secrets' | 'be_secrets',
): ClusterYamlFinding[] =>
  variables.flatMap(line => {
    if (!isSurelySecret(line)) return [];

    const remedy = isEnvVariableName(line.name)
      ? `Write \`${owner}: { ${line.name}: ${line.name} }\` instead.`
      : undefined;
    return [plaintextSecretFinding(line.name, line.key, remedy)];
  });

/** Reports secrets in `fe_conf`, `be_conf` and the JVM options. */
export const checkPlaintextConfSecrets = (
  conf: ConfLines,
  options: Located<string> | undefined,
  kind: 'fe' | 'be',
): ClusterYamlFinding[] => [
  ...conf
    .filter(isSurelySecret)
    .map(({ name, key }) =>
      plaintextSecretFinding(
        name,
        key,
        `Write \`${kind}_secrets: { ${name}: ${suggestEnvName(name)} }\` instead.`,
      ),
    ),
  ...(options === undefined
    ? []
    : secretProperties(options.value).map(([name]) => plaintextSecretFinding(name, options.at))),
];

/** The output of the last compile. */
export interface PreviousCompileOutput {
  /** Parsed JSON of cluster.json, or undefined. */
  readonly clusterJson: unknown;
  /** Returns the lines of all conf and Compose files. */
  readonly readConfText: () => string;
}

/** A line of a conf file that holds its value itself, or a variable in a Compose file. */
const LITERAL_SETTING = /^(?:([\w.]+) = (?!\$\{SECRET_)| +- ["']?(\w+)=)/gm;

/**
 * Downgrades the error about a plain-text secret to a warning if generated/ already has that setting, because the
 * cluster already runs with it. A new secret stays an error.
 * @param text the file to which the findings refer
 */
export function downgradeExistingSecretErrors(
  findings: readonly ClusterYamlFinding[],
  text: string,
  before: PreviousCompileOutput,
): ClusterYamlFinding[] {
  if (!findings.some(({ code }) => code === 'E_CONF_SECRET')) return [...findings];

  const settings = [...before.readConfText().matchAll(LITERAL_SETTING)];
  const existingNames = new Set(settings.map(([, confKey, variable]) => confKey ?? variable));
  for (const name of bucketPropertyNames(before.clusterJson)) existingNames.add(name);

  return findings.map(finding => {
    const name = text.slice(finding.at.start, finding.at.end).replaceAll(/["']/g, '');
    const isExistingSecret = finding.code === 'E_CONF_SECRET' && existingNames.has(name);
    return isExistingSecret ? { ...finding, code: 'W_CONF_SECRET' } : finding;
  });
}

const bucketPropertyNames = (json: unknown): string[] =>
  ['shared_data', 'backup'].flatMap(bucket =>
    Object.keys(jsonField(jsonField(json, bucket), 'properties') ?? {}),
  );
