import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import type { MisplacedFolder } from '../../../planner/world/disks/node-data.ts';
import type { ObservedMachine } from '../../../planner/world/machines/observed-machine.ts';
import { splitIntoLineGroups } from '../session/command-output.ts';

/** observe.sh prints this for a folder without an id. */
const NO_ID = '-';

interface Backend {
  readonly service: ServiceName;
  /** The id in state/; undefined unless the BE is a member and has one. */
  readonly recordedId: string | undefined;
  readonly folders: readonly { readonly id: string; readonly path: string }[];
}

const parseBackend = (text: string): Backend => ({
  service: (/^name (.+)$/m.exec(text)?.[1] ?? 'starrocks-be') as ServiceName,
  recordedId: /^owner (\S+)$/m.exec(text)?.[1],
  folders: [...text.matchAll(/^owned (\S+) (.+)$/gm)].map(([, id = NO_ID, path = '']) => ({
    id,
    path,
  })),
});

/**
 * Finds the data folders that hold the data of another BE, as be-entrypoint.sh does, and the empty ones whose data is on
 * another disk of the machine.
 * @param backendFacts the fact `be` of observe.sh for each BE
 * @param elsewhere three lines for each empty folder whose data may be elsewhere: its path, the folder with data, and the id there
 */
export function parseMisplacedFolders(
  backendFacts: readonly string[],
  elsewhere: string,
): Pick<ObservedMachine, 'misplaced_folders'> {
  const backends = backendFacts.map(parseBackend);

  const dataElsewhere = splitIntoLineGroups(elsewhere, 3).flatMap(
    ([path = '', found_in = '', id = NO_ID]) => {
      const backend = backends.find(({ folders }) => folders.some(folder => folder.path === path));
      if (backend === undefined) return { service: 'starrocks-fe' as const, path, found_in };

      const userOfData = backends.find(({ folders }) =>
        folders.some(folder => folder.path === found_in),
      );
      // A BE finds its tablets in any of its folders. Without ids, the folder of another BE counts as that BE's.
      const hasItsId = id === (backend.recordedId ?? NO_ID);
      const isItsData =
        userOfData !== backend && hasItsId && (id !== NO_ID || userOfData === undefined);
      return isItsData ? { service: backend.service, path, found_in } : [];
    },
  );

  const misplaced: MisplacedFolder[] = [
    ...backends.flatMap(backend => foldersOfOthers(backend, backends)),
    ...dataElsewhere,
  ];
  return misplaced.length === 0 ? {} : { misplaced_folders: misplaced };
}

function foldersOfOthers(
  { service, recordedId, folders }: Backend,
  backends: readonly Backend[],
): MisplacedFolder[] {
  const foldersWithId = folders.filter(({ id }) => id !== NO_ID);
  const ownId = recordedId ?? foldersWithId[0]?.id;
  const isOfNeighbour = (id: string): boolean =>
    backends.some(backend => backend.service !== service && backend.recordedId === id);
  const doAgree = foldersWithId.every(
    ({ id }) => id === foldersWithId[0]?.id && !isOfNeighbour(id),
  );

  return foldersWithId
    .filter(({ id }) => id !== ownId || isOfNeighbour(id))
    .map(({ path }) => ({ service, path, ...(doAgree && { differs_only_from_state: true }) }));
}
