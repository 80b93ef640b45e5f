import { type Token, type Tokens, walkTokens } from 'marked';

/** A heading's text as a reader sees it, without marks of Markdown. */
const plain = (tokens: readonly Token[]): string =>
  tokens
    .map(token =>
      'tokens' in token && token.tokens ? plain(token.tokens) : 'text' in token ? token.text : '',
    )
    .join('');

/** The anchors that GitHub gives to the headings of a page: the second `Ports` is `ports-1`. */
export function headingSlugs(page: Token[]): Set<string> {
  const slugs = new Set<string>();
  const seen = new Map<string, number>();
  void walkTokens(page, token => {
    if (token.type !== 'heading') return;
    const slug = plain((token as Tokens.Heading).tokens)
      .toLowerCase()
      .replace(/[^\p{L}\p{M}\p{Nd}\p{Pc}\- ]/gu, '')
      .replaceAll(' ', '-');
    const before = seen.get(slug) ?? 0;
    seen.set(slug, before + 1);
    slugs.add(before === 0 ? slug : `${slug}-${before}`);
  });
  return slugs;
}
