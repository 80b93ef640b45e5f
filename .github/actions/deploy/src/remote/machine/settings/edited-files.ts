import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type {
  Container,
  EditedFile,
  ObservedMachine,
} from '../../../planner/world/machines/observed-machine.ts';
import { confPath } from '../../../planner/world/settings/live-changes.ts';
import { splitIntoLineGroups } from '../session/command-output.ts';

/** The facts of `report_edited_files` in observe.sh. Paths start at `deploy_dir`. */
interface EditFacts {
  /** The texts that came with no upload, by path. */
  readonly edited: ReadonlyMap<string, string>;
  /** The texts in `.staged/`, by path. */
  readonly uploaded: ReadonlyMap<string, string>;
  /** Two lines for each edited file, upload, and copy of a node's start: its path, and its time in seconds. */
  readonly written: string;
}

/** Docker may record a container's start this long after the start script has begun. */
const START_DELAY_MS = 60_000;

/** Finds the conf and env files that a person has edited. An adopted container reads none of our files. */
export function parseEditedFiles(
  host: CompiledHost,
  containers: readonly Container[],
  { edited, uploaded, written }: EditFacts,
): Pick<ObservedMachine, 'edited_files'> {
  const times = new Map(
    splitIntoLineGroups(written, 2).map(([path = '', seconds]) => [path, Number(seconds) * 1000]),
  );
  const newestFirst = [...times].sort(([, a], [, b]) => b - a).map(([path]) => path);

  const files = containers.flatMap(({ service, digest, started_at, is_adopted }) => {
    if (is_adopted === true) return [];

    const upload = newestFirst.find(folder => uploaded.get(`${folder}/.env`)?.includes(digest));
    const stateFolder = `state/${service === 'starrocks-cn' ? 'be-cn' : service.replace('starrocks-', '')}`;
    const paths = { conf: confPath(host, service), env: `${service}.env` };

    return Object.entries(paths).flatMap(([extension, path]): EditedFile[] => {
      const copy = `${stateFolder}/started.${extension}`;
      // After a rollback of this program, a start script leaves the copy of an earlier start in place.
      const isOfThisStart = (times.get(copy) ?? 0) > Date.parse(started_at) - START_DELAY_MS;
      // Without a copy of this start, only the file's time tells whether the node has read it.
      const is_start_unknown = !isOfThisStart && (times.get(path) ?? 0) > Date.parse(started_at);

      const current_text = edited.get(path) ?? null;
      const loaded_text = is_start_unknown
        ? null
        : (edited.get(isOfThisStart ? copy : path) ?? null);
      if (current_text === null && loaded_text === null) return [];

      const uploaded_text = uploaded.get(`${upload}/${path}`) ?? null;
      return [
        {
          service,
          path,
          current_text,
          loaded_text,
          uploaded_text,
          ...(is_start_unknown && { is_start_unknown }),
        },
      ];
    });
  });

  return files.length === 0 ? {} : { edited_files: files };
}
