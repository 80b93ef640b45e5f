import { CST, Lexer } from 'yaml';

/** The lexer adds these markers; they are not characters of the file. */
const isMarker = (token: string): boolean =>
  token === CST.BOM || token === CST.DOCUMENT || token === CST.FLOW_END || token === CST.SCALAR;

interface Token {
  readonly token: string;
  readonly offset: number;
  /** True if the token is the text of a scalar, even if it begins like a comment or an anchor. */
  readonly inScalar: boolean;
}

/** Splits YAML into its tokens, without parsing it. */
export function* yamlTokens(text: string): Generator<Token> {
  let offset = 0;
  let previousToken = '';

  for (const token of new Lexer().lex(text)) {
    if (!isMarker(token)) {
      yield { token, offset, inScalar: previousToken === CST.SCALAR };
      offset += token.length;
    }
    previousToken = token;
  }
}
