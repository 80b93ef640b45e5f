/** A mapping of YAML as plain data. */
export type PlainMapping = Readonly<Record<string, unknown>>;

export const isPlainMapping = (value: unknown): value is PlainMapping =>
  typeof value === 'object' && value !== null && !Array.isArray(value);

export const asPlainMapping = (value: unknown): PlainMapping =>
  isPlainMapping(value) ? value : {};

/** Returns a mapping without the keys whose value is undefined or an empty mapping. */
export const withoutEmptyValues = (keys: PlainMapping): PlainMapping =>
  Object.fromEntries(
    Object.entries(keys).filter(([, value]) =>
      isPlainMapping(value) ? Object.keys(value).length > 0 : value !== undefined,
    ),
  );
