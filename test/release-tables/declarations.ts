/** Reads the settings and variables that the source of one release declares. */

import type { Declaration, SettingOwner, SettingType } from '#compiler/releases/setting-table.ts';
import {
  type Constants,
  constantsIn,
  printConstant,
  QUOTED,
  withoutComments,
} from './java-constants.ts';

export type Declarations = ReadonlyMap<string, Declaration>;
export type ReleaseDeclarations = Readonly<Record<SettingOwner, Declarations>>;

/** Returns the text of a file of the release, and throws if there is none. */
export type SourceReader = (path: string) => string;

const FE_SOURCE = 'fe/fe-core/src/main/java/com/starrocks';

/** @throws if the source has a declaration of a form or type that is not known, so that none is left out unnoticed */
export function readDeclarations(read: SourceReader): ReleaseDeclarations {
  const readJava = (path: string): string => withoutComments(read(`${FE_SOURCE}/${path}.java`));
  const feSource = (path: string): string => withEnumDefaults(readJava(path), readJava);
  const variableSources = ['qe/SessionVariable', 'qe/GlobalVariable'].map(feSource);
  const hasConstants = variableSources.some(source => source.includes('SessionVariableConstants'));
  const constantsSource = hasConstants ? feSource('qe/SessionVariableConstants') : '';

  return {
    fe: parseFeSettings(feSource('common/Config')),
    be: parseBeSettings(withoutComments(read('be/src/common/config.h'))),
    variable: new Map(variableSources.flatMap(source => parseVariables(source, constantsSource))),
  };
}

/** Puts the name in place of each `Imported.createDefault().name()`, if that method returns one constant of an enum. */
function withEnumDefaults(source: string, readJava: SourceReader): string {
  return source.replace(
    /(?<==\s*)(\w+)(?:\.\w+)?\.(\w+)\(\)\.name\(\)/g,
    (call, className: string, method: string) => {
      const imported = new RegExp(String.raw`import com\.starrocks\.([\w.]+\.${className});`);
      const path = imported.exec(source)?.[1]?.replaceAll('.', '/');
      if (path === undefined) return call;

      const body = new RegExp(String.raw`\b${method}\(\)\s*\{\s*return (?:\w+\.)?([A-Z]\w*);`);
      const name = body.exec(readJava(path))?.[1];
      return name === undefined ? call : `"${name}"`;
    },
  );
}

const TYPES: Readonly<Record<string, SettingType>> = {
  boolean: 'truth',
  bool: 'truth',
  short: 'int16',
  int16: 'int16',
  int: 'int32',
  int32: 'int32',
  long: 'int64',
  int64: 'int64',
  float: 'fraction',
  double: 'fraction',
  string: 'text',
};

function typeOf(declared: string): SettingType {
  const isList = /(\[\]|s)$/.test(declared);
  const type = isList ? 'text' : TYPES[declared.toLowerCase()];
  if (type === undefined) throw new Error(`The type ${declared} is not known.`);
  return type;
}

function matchEvery(source: string, start: string, rest: string): RegExpExecArray[] {
  const matches = [...source.matchAll(new RegExp(start + rest, 'g'))];
  const understood = new Set(matches.map(({ index }) => index));
  const other = source.matchAll(new RegExp(start, 'g')).find(({ index }) => !understood.has(index));
  if (other !== undefined)
    throw new Error(`Cannot read: ${source.slice(other.index, other.index + 200)}`);
  return matches;
}

interface AnnotatedField {
  /** The text between the annotation's brackets. */
  readonly attributes: string;
  readonly name: string;
  readonly type: SettingType;
  readonly byDefault: string | null;
}

/** The values of fields that have no initializer. */
const ZERO_VALUES: Readonly<Partial<Record<SettingType, string>>> = {
  truth: 'false',
  text: 'null',
};

function annotatedFields(
  source: string,
  annotation: string,
  constants: Constants,
): AnnotatedField[] {
  const attributes = String.raw`(?:\s*\(((?:${QUOTED}|[^()"])*)\))?`;
  const modifiers = String.raw`(?:\s*@\w+(?:\([^)]*\))?|\s*(?:public|private|protected|static|volatile)\b)*`;
  const field = String.raw`\s+([\w[\]]+)\s+(\w+)\s*(?:=((?:${QUOTED}|[^;"])*))?;`;

  return matchEvery(
    source,
    String.raw`@(?:\w+\.)?${annotation}\b`,
    attributes + modifiers + field,
  ).map(([, attributes = '', javaType = '', name = '', initializer]) => {
    const type = typeOf(javaType);
    const expression = initializer ?? ZERO_VALUES[type] ?? '0';
    return { attributes, name, type, byDefault: printConstant(expression, javaType, constants) };
  });
}

/** A node shows a setting only under its present name, so a change under a former name cannot be read back. */
const asFormerName = (declared: Declaration): Declaration => ({ ...declared, isMutable: false });

function parseFeSettings(source: string): Declarations {
  const constants = constantsIn(
    source,
    'static String AUTHENTICATION_CHAIN_MECHANISM_NATIVE = "native";',
  );

  return new Map(
    annotatedFields(source, 'ConfField', constants).flatMap(
      ({ attributes, name, type, byDefault }): [string, Declaration][] => {
        const withoutTexts = attributes.replace(new RegExp(QUOTED, 'g'), '');
        const isMutable = /\bmutable\s*=\s*true/.test(withoutTexts);
        const aliases = /\baliases\s*=\s*(\{[^}]*\}|"\w+")/.exec(attributes)?.[1]?.match(/\w+/g);
        const declared = { type, isMutable, byDefault };
        return [
          ...(aliases ?? []).map((alias): [string, Declaration] => [alias, asFormerName(declared)]),
          [name, declared],
        ];
      },
    ),
  );
}

function parseBeSettings(header: string): Declarations {
  const source = header.replace(/#ifdef BE_TEST.*?#e(lse|ndif)/gs, '');
  const settings = new Map<string, Declaration>();

  const rest = String.raw`(m?)([A-Z][a-z\d]+)\w*\(\s*(\w+)\s*,\s*(\w+|(?:${QUOTED}\s*)+)[,)]`;
  for (const [, mutable, macro = '', name = '', second = ''] of matchEvery(
    source,
    String.raw`\bCONF_`,
    rest,
  )) {
    if (macro === 'Alias') {
      const declared = settings.get(name);
      if (declared === undefined) throw new Error(`${second} is an alias of the unknown ${name}.`);
      settings.set(second, asFormerName(declared));
    } else {
      const parts = second.match(new RegExp(QUOTED, 'g'));
      const byDefault = parts?.map(part => JSON.parse(part)).join('') ?? null;
      settings.set(name, { type: typeOf(macro), isMutable: mutable === 'm', byDefault });
    }
  }

  return settings;
}

/** A variable is mutable if SET GLOBAL can change it. All its names work alike. */
function parseVariables(source: string, constantsSource: string): [string, Declaration][] {
  const constants = constantsIn(source, constantsSource);

  return annotatedFields(source, 'VarAttr', constants).flatMap(
    ({ attributes, type, byDefault }) => {
      const isMutable = !/\b(READ_ONLY|SESSION_ONLY)\b/.test(attributes);
      return [...attributes.matchAll(/\b(?:name|alias|show)\s*=([^,]+)/g)].map(
        ([, expression = '']): [string, Declaration] => {
          const name = printConstant(expression, 'String', constants);
          if (name === null) throw new Error(`Cannot read the name in: ${attributes}`);
          return [name.toLowerCase(), { type, isMutable, byDefault }];
        },
      );
    },
  );
}
