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
  const gainsOfEachGrantee = Map.groupBy(
    gains,
    ({ verb, grantee }) => `${verb} ${grantee}`,
  ).values();
  const granteesByGains = Map.groupBy(
    gainsOfEachGrantee,
    ownGains => `${ownGains[0].verb}:${gainsText(ownGains)}`,
  );

  const sentences = new Map<GainedRight, string>();
  for (const [key, gainsOfAlikeGrantees] of granteesByGains) {
    const opening = OPENINGS[when][gainsOfAlikeGrantees[0][0].verb];
    const grantees = gainsOfAlikeGrantees.map(([{ grantee }]) => grantee).join(', ');
    // Rights follow a colon, and a login does not.
    const ending = key.replace(/^create:|^give/, '');

    const sentence = `${opening} ${grantees}${ending}.`;
    for (const gain of gainsOfAlikeGrantees.flat()) sentences.set(gain, sentence);
  }
  return sentences;
}

/** Lists what one grantee gains, with all privileges on one object together. */
function gainsText(gains: readonly GainedRight[]): string {
  const rights = gains.map(({ loginOrRight }) => loginOrRight).toSorted();
  const rightsByObject = Map.groupBy(rights, right => right.replace(/^[A-Z_ ]+?(?= ON )/, ''));

  const clauses = [...rightsByObject].map(([object, rightsOnObject]) => {
    const privileges = rightsOnObject.map(right => right.slice(0, right.length - object.length));
    return ` ${privileges.join(', ')}${object}`;
  });
  return clauses.join(';').trimEnd();
}
