declare const LICENCES: string | null | undefined;

/** The licences of all that is bundled, or null in a program that runs from its sources. */
export const bundledLicences = (): string | null => (typeof LICENCES === 'undefined' ? null : LICENCES);
