/**
 * Returns a secret as it is meant; '' for none. `echo … | gh secret set` and editors add a line break at the end, which is
 * no part of it.
 */
export const secretValue = (saved: string | undefined): string => saved?.replace(/[\r\n]+$/, '') ?? '';
