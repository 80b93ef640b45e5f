import { Ajv, type Options, type ValidateFunction } from 'ajv';

/**
 * Compiles one of this project's schemas. This happens at every start, so Ajv skips two slow steps: validating the
 * schema itself, which a test does, and optimizing code that runs only once.
 */
export function compileSchema<T>(schema: object, options: Options = {}): ValidateFunction<T> {
  const ajv = new Ajv({
    strict: true,
    ownProperties: true,
    validateSchema: false,
    inlineRefs: false,
    code: { optimize: false },
    ...options,
  });
  return ajv.compile<T>(schema);
}
