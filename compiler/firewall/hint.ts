import { parseNetwork } from '../contract/network.ts';
import { isNoneWord, toInlineYaml } from '../forms/clean-value.ts';
import type { YamlNode } from '../source/node.ts';

/** Returns the hint for a `firewall` that is neither a mapping nor a boolean. It opens no more than the value asks for. */
export function hintForFirewall(node: YamlNode): string {
  const parts = node.kind === 'list' ? node.items : [node];
  const texts = parts.map(part => (part.kind === 'scalar' ? String(part.value) : ''));
  if (texts.every(isNoneWord))
    return 'Write `true` to admit no other computer, or `false` to remove the filter and open all ports.';

  const entries = texts.flatMap(text => text.split(/[\s,;]+/));
  const fitsIntoHint = entries.join().length <= 150;
  const isWhollyRead = entries.every(entry => parseNetwork(entry) !== undefined);
  const loaders = isWhollyRead && fitsIntoHint ? entries : ['10.0.5.0/24'];
  return `${loaders === entries ? 'Write' : 'For example'} \`firewall: ${toInlineYaml({ loaders })}\`. Readers such as Spark need \`allow\` instead of \`loaders\`.`;
}
