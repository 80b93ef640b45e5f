/*
 * StarRocks compares some settings with its metadata only in an FE that has just been elected, and that FE exits if they
 * differ (GlobalStateMgr.transferToLeader). So a healthy follower proves nothing about them, and only the leader does.
 * That method has one more such exit, for the storage settings of fe.conf, which the compiler switches off.
 */
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { findReachedMachine, type LeaderSettingsOfFrontend, type World } from '../world.ts';
import type { ConfTexts } from './conf-sources.ts';
import { confPath } from './live-changes.ts';
import { parseCompiledConf } from './parse-conf.ts';

export interface LeaderSetting {
  readonly name: string;
  /** The first release that reads it, if an earlier one is supported. */
  readonly since?: string;
  /** Returns one spelling for all values that StarRocks takes as equal; '' for the default. */
  readonly normalize: (written: string) => string;
  /** A leader adds it to metadata that lacks it. From then on, it is fixed. */
  readonly canBeAdded: boolean;
  /** Set if a leader exits for a value of another form. */
  readonly form?: { readonly pattern: RegExp; readonly text: string };
  readonly isSecret: boolean;
}

export const LEADER_SETTINGS: readonly LeaderSetting[] = [
  // GlobalStateMgr.checkCaseInsensitive
  {
    name: 'enable_table_name_case_insensitive',
    since: '4.0.0',
    normalize: written => (written.toLowerCase() === 'true' ? 'true' : ''),
    canBeAdded: false,
    isSecret: false,
  },
  // KeyMgr.initDefaultMasterKey and NormalKey.createFromSpec
  {
    name: 'default_master_key',
    normalize: written => written.replace(/^plain:aes_128:/i, 'plain:aes_128:').replace(/==$/, ''),
    canBeAdded: true,
    form: {
      pattern: /^plain:aes_128:[A-Za-z0-9+/]{22}$/,
      text: '`plain:aes_128:` and 16 bytes in Base64',
    },
    isSecret: true,
  },
];

function valuesIn(confText: string): Record<string, string> {
  const conf = parseCompiledConf(confText, {});
  return Object.fromEntries(
    [...conf].filter(([name]) => LEADER_SETTINGS.some(setting => setting.name === name)),
  );
}

/** Returns these settings for each machine that has or gets an fe.conf, by address; {} if no file has any of them. */
export function findLeaderSettings(
  { hosts }: ClusterJson,
  texts: ConfTexts,
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, LeaderSettingsOfFrontend>> {
  const [path] = hosts.flatMap(host => (host.fe === null ? [] : confPath(host, host.fe.name)));
  if (path === undefined) return {};

  const addresses = new Set([...hosts.map(({ address }) => address), ...Object.keys(world.hosts)]);
  const entries = [...addresses].map((address): [string, LeaderSettingsOfFrontend] => {
    const edited = findReachedMachine(world.hosts, address)?.edited_files?.find(
      file => file.path === path,
    );
    const declared = texts.declaredText(address, path);
    const installed = edited?.uploaded_text ?? texts.deployedText(address, path);
    const loaded = edited?.loaded_text ?? undefined;
    return [
      address,
      {
        ...(declared !== undefined && { declared: valuesIn(declared) }),
        ...(installed !== undefined && { installed: valuesIn(installed) }),
        ...(loaded !== undefined && { loaded: valuesIn(loaded) }),
      },
    ];
  });

  const isAnySet = entries.some(([, files]) =>
    Object.values(files).some(values => Object.keys(values).length > 0),
  );
  return isAnySet ? Object.fromEntries(entries) : {};
}
