import { Ajv, type Options, type ValidateFunction } from 'ajv';

/**
 * Returns the compiler of this project's schemas. It skips two slow steps: validating the schema itself, which a test
 * does, and optimizing code that runs only once.
 */
export const newSchemaCompiler = (options: Options): Ajv =>
  new Ajv({
    strict: true,
    ownProperties: true,
    validateSchema: false,
    inlineRefs: false,
    code: { optimize: false },
    ...options,
  });

export const compileSchema = <T>(schema: object, options: Options = {}): ValidateFunction<T> =>
  newSchemaCompiler(options).compile<T>(schema);
