import { passwordHash } from './password-hash.ts';

export const MASK = '***';

/**
 * Returns the base64 texts that a secret produces inside a longer text, such as `root:secret` in a Basic header. There
 * are three, because base64 encodes groups of three bytes. Characters that also depend on the neighbouring bytes are
 * left out.
 */
function base64Forms(secret: string): string[] {
  const bytes = Buffer.from(secret);
  return [0, 1, 2].flatMap(offset => {
    const text = Buffer.concat([Buffer.alloc(offset), bytes])
      .toString('base64')
      .replace(/=+$/, '');
    const endOfWholeCharacters = Math.floor(((offset + bytes.length) * 8) / 6);
    const inner = text.slice(Math.ceil((offset * 8) / 6), endOfWholeCharacters);

    // Skip encodings of fewer than 8 characters, because they would also match harmless text.
    return inner.length >= 8 ? [inner, inner.replaceAll('+', '-').replaceAll('/', '_')] : [];
  });
}

/** Ordinary text contains a shorter secret by chance. */
const SHORTEST_MASKED_LENGTH = 6;

/** Returns the forms of a secret that no text has by chance, however ordinary the secret is. */
export const disguisedForms = (secret: string): string[] => [
  ...base64Forms(secret),
  passwordHash(secret),
];

function encodedForms(secret: string): string[] {
  // Masks in `/opt/starrocks/***` would spell the secret, and break the line for every reader. `findSecrets` still finds such a
  // secret where the text calls it one.
  if (secret.trim().length < SHORTEST_MASKED_LENGTH) return disguisedForms(secret);

  const url = encodeURIComponent(secret);
  const base64 = Buffer.from(secret).toString('base64');
  const lines = secret.includes('\n')
    ? secret.split(/\r?\n/).filter(line => line.length >= 16)
    : [];

  return [
    secret,
    secret.trim(),
    ...lines,
    JSON.stringify(secret).slice(1, -1),
    secret.replaceAll('\\', '\\\\').replaceAll("'", "\\'"),
    url,
    url.replace(/%[0-9A-F]{2}/g, code => code.toLowerCase()),
    url.replaceAll('%20', '+'),
    base64,
    base64.replace(/=+$/, ''),
    base64.replaceAll('+', '-').replaceAll('/', '_'),
    ...base64Forms(secret),
    // Mask the MySQL-style hash of the secret too: FEs log it, and a short password can be guessed from it.
    passwordHash(secret),
  ];
}

/**
 * Replaces each secret in a text with `***`. Also finds a secret that is escaped for JSON or SQL, URL-encoded, in
 * base64 or hashed, and the single lines of a multi-line secret. This is for single values: a sentence of a node or
 * a person needs `createLogMasker`. Never call it on the program's own words, or on a value that has them.
 */
export function redactText(text: string, secrets: readonly string[]): string {
  const pattern = knownSecretsPattern(secrets);
  return pattern === null ? text : text.replace(pattern, MASK);
}

/** Matches each form of these secrets; null if there are none. */
export function knownSecretsPattern(secrets: readonly string[]): RegExp | null {
  const forms = [...new Set(secrets.filter(secret => secret !== '').flatMap(encodedForms))];
  if (forms.length === 0) return null;

  // Longest first: a short form must not replace a part of a longer one and leave the rest visible.
  const alternatives = forms.sort((a, b) => b.length - a.length).map(RegExp.escape);
  return new RegExp(alternatives.join('|'), 'g');
}
