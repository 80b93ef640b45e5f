/** The regular expression for a pattern of SQL's LIKE. */
export function likePattern(pattern: string): RegExp {
  const text = pattern
    .split('%')
    .map(part => part.split('_').map(RegExp.escape).join('.'))
    .join('.*');
  return new RegExp(`^${text}$`, 'i');
}
