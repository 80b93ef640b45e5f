import { groupBy } from '../../../base/group-by.ts';

/** A new user or role, or a right that one gets. */
export interface GainedRight {
  readonly verb: 'create' | 'give';
  /** Such as `'ann'@'%'` or `the role analyst`. */
  readonly grantee: string;
  /** For `create`, how a user logs in. For `give`, the right, such as `SELECT ON TABLE sales.orders`. */
  readonly loginOrRight: string;
}

const OPENINGS = {
  planned: { create: 'The restore would create', give: 'The restore would give' },
  done: { create: 'The restore created', give: 'The restore gave' },
  earlier: { create: 'An earlier run may have created', give: 'An earlier run may have given' },
};

/** Returns the sentence that names each gain. Users and roles that gain the same things share one sentence. */
export function gainSentences(
  gains: readonly GainedRight[],
  when: keyof typeof OPENINGS,
): ReadonlyMap<GainedRight, string> {
  const sentences = new Map<GainedRight, string>();
  const byGrantee = groupBy(gains, ({ verb, grantee }) => `${verb} ${grantee}`).values();
  for (const [things, alike] of groupBy(byGrantee, own => `${own[0].verb}:${thingsText(own)}`)) {
    const names = alike.map(([{ grantee }]) => grantee).join(', ');
    const sentence = `${OPENINGS[when][alike[0][0].verb]} ${names}${things.replace(/^create:|^give/, '')}.`;
    for (const gain of alike.flat()) sentences.set(gain, sentence);
  }
  return sentences;
}

/** Lists what one grantee gains, with all privileges on one object together. */
const thingsText = (gains: readonly GainedRight[]): string =>
  [...groupBy(gains.map(({ loginOrRight }) => loginOrRight).toSorted(), what => what.replace(/^[A-Z_ ]+?(?= ON )/, ''))]
    .map(([object, all]) => ` ${all.map(what => what.slice(0, what.length - object.length)).join(', ')}${object}`)
    .join(';')
    .trimEnd();
