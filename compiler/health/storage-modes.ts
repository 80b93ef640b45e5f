/** The clusters for which a health check or a panel means something. In others, it must not count as good news. */
export type StorageModes = 'shared-nothing' | 'shared-data' | 'both';

export const holdsFor = (
  modes: StorageModes,
  { shared_data }: { readonly shared_data?: object | null },
): boolean => modes === 'both' || modes === (shared_data ? 'shared-data' : 'shared-nothing');
