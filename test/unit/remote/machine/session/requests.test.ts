import { afterAll, expect, it } from 'vitest';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';
import {
  type SessionOperation,
  sessionRequestFor,
} from '#deploy/remote/machine/session/requests.ts';
import { SESSION_SCRIPT } from '#deploy/remote/machine/session/session.ts';
import { cluster, Machine } from '../machine.ts';

const machine = new Machine('dash');
afterAll(() => machine.remove());

/** The fields that some request takes apart. The names of a request's arguments depend on no value. */
const FIELDS = {
  service: 'starrocks-be',
  image: 'starrocks/be-ubuntu:4.1.8',
  reason: 'lost',
  file: {},
  record: {},
  name: 'canary',
  value: null,
  filter: null,
  setting_names: [],
  folders: [],
  copies: [],
  peers: [],
  services: [],
};

// remote/starrocks/object-storage/storage-check.ts carries out `tryVolume`.
const kinds = Object.keys(machineOperations).filter(kind => kind !== 'tryVolume');

it.each(kinds)(
  'the request %s finds its shell function, and sends the arguments that this takes',
  async kind => {
    const { args = {}, payload = '' } = await sessionRequestFor(
      { kind, ...FIELDS } as unknown as SessionOperation,
      machine.host,
      {
        cluster,
        filesByPath: machine.files,
        lockOwner: { run: '', actor: '', commit: '' },
        repository: '',
      },
    );
    const listNames = Object.keys(args).filter(name => Array.isArray(args[name]));
    const textNames = Object.keys(args).filter(name => !listNames.includes(name));

    const startOfFunction = new RegExp(`^do_${kind}\\(\\) ?\\{(?:\\s*take_arguments (.*))?`, 'm');
    const definition = startOfFunction.exec(`${SESSION_SCRIPT}${payload}`);

    expect(definition).not.toBeNull();
    expect(definition?.[1]?.split(' ') ?? []).toEqual(textNames);
    expect(listNames.length).toBeLessThanOrEqual(1);
  },
);
