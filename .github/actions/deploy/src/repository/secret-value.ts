/**
 * Returns a secret without the trailing line break that `echo …
 * gh secret set` and editors add; '' if it is unset.
 */
export const secretValue = (saved: string | undefined): string => saved?.replace(/[\r\n]+$/, '') ?? '';
