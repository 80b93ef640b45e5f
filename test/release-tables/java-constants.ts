/** Computes the initial values of Java fields from their source, as far as they are constant. */

/** A text in double quotes, in Java and in C++. */
export const QUOTED = String.raw`"(?:\\.|[^"\\\n])*"`;

export const withoutComments = (source: string): string =>
  source.replace(new RegExp(String.raw`(${QUOTED})|//[^\n]*|/\*[^]*?\*/`, 'g'), '$1');

/** An integer has its width, because a product of two `int` overflows even if a `long` receives it. */
type Value = string | boolean | number | { readonly integer: bigint; readonly bits: 32 | 64 };

/** Expressions by the name of the field that they initialize. */
export type Constants = Pick<ReadonlyMap<string, string>, 'get'>;

const HOME = '"${STARROCKS_HOME}"';

const BUILT_IN: Constants = new Map([
  ['Long.MAX_VALUE', '9223372036854775807L'],
  ['Integer.MAX_VALUE', '2147483647'],
  ['STARROCKS_HOME_DIR', HOME],
]);

/** Returns the static fields of sources without comments. The first of several with one name counts. */
export function constantsIn(...sources: readonly string[]): Constants {
  const field = new RegExp(
    String.raw`\bstatic\s+(?:final\s+)?(?:String|int|long)\s+(\w+)\s*=\s*((?:${QUOTED}|[^;"])*);`,
    'g',
  );
  const fields = sources.flatMap(source => [...source.matchAll(field)]);
  return new Map(fields.reverse().map(([, name = '', expression = '']) => [name, expression]));
}

class NotConstant extends Error {}

const TOKEN = new RegExp(String.raw`${QUOTED}|[\w.]+(?:(?<=\d[eE])-\d+)?(?:\(\))?|<<|\S`, 'g');

/** The binary operators, from the weakest to the strongest. */
const OPERATORS = [['<<'], ['+', '-'], ['*', '/']];

function evaluate(expression: string, constants: Constants): Value {
  const tokens: string[] =
    expression.replaceAll('System.getenv("STARROCKS_HOME")', () => HOME).match(TOKEN) ?? [];

  function readOperation(level: number): Value {
    const operators = OPERATORS[level];
    if (operators === undefined) return readOperand();

    let value = readOperation(level + 1);
    while (operators.includes(tokens[0] ?? ''))
      value = applyOperator(tokens.shift() ?? '', value, readOperation(level + 1));
    return value;
  }

  function readOperand(): Value {
    const token = tokens.shift() ?? '';
    if (token === '-') return applyOperator('-', { integer: 0n, bits: 32 }, readOperand());
    if (token !== '(') return valueOfToken(token, constants);

    const value = readOperation(0);
    if (tokens.shift() !== ')') throw new NotConstant();
    return value;
  }

  const value = readOperation(0);
  if (tokens.length > 0) throw new NotConstant();
  return value;
}

function valueOfToken(token: string, constants: Constants): Value {
  if (token.startsWith('"')) return JSON.parse(token) as string;
  if (token === 'true' || token === 'false') return token === 'true';

  const digits = token.replaceAll('_', '');
  if (/^(0|[1-9]\d*)L?$/i.test(digits))
    return { integer: BigInt(digits.replace(/L/i, '')), bits: /L/i.test(digits) ? 64 : 32 };
  if (/^\d+(\.\d*|(\.\d*)?e-?\d+|(?=[df]))[df]?$/i.test(digits)) return Number.parseFloat(digits);

  const enumName = /\b([A-Z_]+)\.(?:name|toString)\(\)$/.exec(token)?.[1];
  if (enumName !== undefined) return enumName;

  const name = token.replace(/.*\./, '');
  const expression = BUILT_IN.get(token) ?? BUILT_IN.get(name) ?? constants.get(name);
  if (expression === undefined) throw new NotConstant();

  // `X = Other.X` must not find itself.
  const others = { get: (other: string) => (other === name ? undefined : constants.get(other)) };
  return evaluate(expression, others);
}

function applyOperator(operator: string, left: Value, right: Value): Value {
  if (operator === '+' && typeof left === 'string' && typeof right === 'string')
    return left + right;
  if (typeof left !== 'object' || typeof right !== 'object') {
    const isNegation = operator === '-' && typeof left === 'object' && left.integer === 0n;
    if (isNegation && typeof right === 'number') return -right;
    throw new NotConstant();
  }

  const { integer: a } = left;
  const { integer: b } = right;
  const bits = left.bits === 64 || (right.bits === 64 && operator !== '<<') ? 64 : 32;
  const result = (integer: bigint): Value => ({ integer: BigInt.asIntN(bits, integer), bits });
  switch (operator) {
    case '+':
      return result(a + b);
    case '-':
      return result(a - b);
    case '*':
      return result(a * b);
    case '/':
      return result(a / b);
    default:
      return result(a << b);
  }
}

/** Prints a number as Java's `Double.toString` does. */
function printFraction(number: number): string {
  const isPlain = number === 0 || (Math.abs(number) >= 1e-3 && Math.abs(number) < 1e7);
  const text = isPlain ? String(number) : number.toExponential().replace(/e\+?/, 'E');
  return text.replace(/^-?\d+(?=E|$)/, '$&.0');
}

/** Returns the value of a field as Java prints it; null if it is not constant, such as the number of cores. */
export function printConstant(
  expression: string,
  javaType: string,
  constants: Constants,
): string | null {
  if (javaType.endsWith('[]')) {
    const items = expression.match(new RegExp(String.raw`${QUOTED}|[^\s{},]+`, 'g')) ?? [];
    const printed = items.map(item => printConstant(item, javaType.slice(0, -2), constants));
    return printed.includes(null) ? null : `[${printed.join(', ')}]`;
  }

  try {
    const value = evaluate(expression, constants);
    const plain = typeof value === 'object' ? value.integer : value;
    return /^(double|float)$/i.test(javaType) ? printFraction(Number(plain)) : String(plain);
  } catch (error) {
    if (error instanceof NotConstant) return null;
    throw error;
  }
}
