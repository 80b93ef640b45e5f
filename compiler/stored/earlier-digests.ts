import { SECURITY_MANAGER_OPTION, USER_CONF_SECTION_HEADING, UTF_8_OPTION } from '../emit/conf.ts';
import { sha256 } from '../emit/sha256.ts';

/*
 * Keeps the service digests of release 0.2.0 of this program valid. That release hashed whole files, including comments
 * and line order. So a file's settings are always rearranged into the layout of 0.2.0 before hashing, and that layout
 * must never change. New settings need not be added to it, because kept-digests.ts keeps the digests of running nodes.
 */

/**
 * Matches only the compiler's own security manager option, by the policy option that follows it. The same option from a
 * user comes later in the line, and still counts for the digest.
 */
const OWN_SECURITY_OPTIONS = `${SECURITY_MANAGER_OPTION} -Djava.security.policy=\${STARROCKS_HOME}`;

/**
 * Conf lines that this program has written only since after release 0.2.0. They are left out of the hash, because
 * releases before 0.3.0 kept no digests.txt, so their nodes would otherwise get a new digest and restart.
 */
export const CONF_LINES_ADDED_AFTER_V020: ReadonlySet<string> = new Set([
  'tablet_sched_checker_interval_seconds = 3',
  'label_keep_max_num = 20000',
  'graceful_exit_wait_for_frontend_heartbeat = true',
  'loop_count_wait_fragments_finish = 10',
  'log_cleaner_disk_util_based_enable = true',
  'log_cleaner_disk_usage_threshold = 90',
  'log_cleaner_disk_usage_target = 85',
  'enable_http_auth = true',
  'allow_anonymous_health_probe = true',
]);

/** Conf lines whose value has changed since release 0.2.0, each with the line that is still hashed in its place. */
const CONF_LINES_OF_V020: ReadonlyMap<string, string> = new Map([
  ['audit_log_delete_age = 30d', 'audit_log_delete_age = 7d'],
  ['audit_log_roll_num = 2', 'audit_log_roll_num = 10'],
]);

/** Scripts that have changed since release 0.2.0, each with the digest that it had then. */
const CHANGED_SCRIPTS: Readonly<Record<string, string>> = {
  'run/bin/be-entrypoint.sh': '86ca60b724d4313b6771173e8c9fb67eaacaec6128c4ee2e57ca532da375f64b',
  'run/bin/fe-entrypoint.sh': '5ff0559077e1ebc62d95341678f3e9d71664792717c73dbdce6123fe693e8e76',
};

/** Maps the SHA-256 of a file without its comments to the SHA-256 that the whole file had in release 0.2.0. */
const WHOLE_TEXTS: Readonly<Record<string, string>> = {
  // be-health-check
  '21375db70bd6d9feb91ad7716e8c89190a2752ca295684df45f63ab95b9c763f':
    '90d69bac08a85c3570045dc0c9d54a6ed88f1b218932654bdc0ebc8f73e54c63',
  '840cd91786a18e169a80d79473615918b0f5062b3aa9867711376b3c203dc6ea':
    '90d69bac08a85c3570045dc0c9d54a6ed88f1b218932654bdc0ebc8f73e54c63',
  // with-names
  ec4d9514da2a282fff9f83def969f64252e6ccc1ca3e390b619679cb8a382a5d:
    'da808435d9af0e9d7f768a03cb108924f2e187a3c5c546f554971056f7d7f4b0',
  // with-secrets
  '6a303b65cbeb5736b161221150aaa0b183706ccfe895d535cb7e456c7eb50e53':
    'c72285dd5ccc5d5baeb3f7915604e7326493af271c64ecb434a017e883eb6469',
  // grafana dashboards/starrocks.yml
  '19d67c30e2b7dfa7075d5eac9f1d620697d19b23913f4a271534732da2329e07':
    '457628ef1b769ddcaece1dfcc807ee109b562f8e002739da187b8d1e60156529',
  // alertmanager.yml
  a664b359b648d967ac45a136388deb2747782bf21e8dd5e0f582054a511cb895:
    'ca543f6f6aa48877a5fcb4e8379e413ad7af46c622c16f9d8a2cb846c716410b',
};

/**
 * Like `WHOLE_TEXTS`, for the proxy scripts of 0.3.0 and as-user.sh of 0.11.0. Their later changes are not worth a
 * restart, which drops client connections, so they wait for the next one.
 */
const LATER_SCRIPTS: Readonly<Record<string, string>> = {
  // as-user.sh
  f035125bc3bc9aa7713791bb3489c9a4045a757d664466b4718443eb32995124:
    '44407809a3f92454dd5573d48002cda7d3297285951f80a6162cbb05f97d57bb',
  // haproxy.sh
  '9e1d240c269341f1e33f548d531b88f87712ae9554a007a9b67360cd046305f4':
    '9faf6a7c5af3e1a7e1d55bc15e08160e260829bf577e12d839e258666f94d8b4',
  '74af531c4d118426475adc9c8a169e2b72f3f8db8e17c29a568cad634ac9c9a4':
    '9faf6a7c5af3e1a7e1d55bc15e08160e260829bf577e12d839e258666f94d8b4',
  // keepalived.sh
  '6af38a4b304f608351672018b71633dde51e73b1059663a83bb910bae95ab1c0':
    'c1e546fcfa75e77281fa5288e8f6ecd1b4b641963b3799654919dbd21165ea43',
  '113e53122139366e6c7c10e4137f51683a87eba6c7ac3e2724c3280beff5ccc2':
    'c1e546fcfa75e77281fa5288e8f6ecd1b4b641963b3799654919dbd21165ea43',
};

const COMPILED = '# Compiled from cluster.yaml: change that file and run `npm run compile`.';
const CONF = [COMPILED, '# ${NAME} is filled by StarRocks from the env file of this host.', ''];

/**
 * Returns the layout that release 0.2.0 gave a conf or env file: its comments, blank lines and keys, in order. Returns
 * null for other files.
 */
function layoutOfV020(path: string, text: string): readonly string[] | null {
  if (path === 'conf/fe/fe.conf') {
    return [
      ...CONF,
      'LOG_DIR JAVA_OPTS',
      '',
      'run_mode priority_networks http_port rpc_port query_port edit_log_port meta_dir default_replication_num',
      '# A drained BE keeps its row until its container is gone: the deploy drops it then.',
      'drop_backend_after_decommission',
      '',
      'sys_log_level',
      "# The container's log shows fe.log already. With true, every statement of every user would go there too.",
      'sys_log_to_console sys_log_enable_compress audit_log_enable_compress log_roll_size_mb profile_log_roll_size_mb',
      'sys_log_roll_num sys_log_delete_age audit_log_roll_num audit_log_delete_age dump_log_roll_num dump_log_delete_age',
      'internal_log_roll_num internal_log_delete_age big_query_log_roll_num big_query_log_delete_age',
    ];
  }

  if (/^conf\/[^/]+\/(be|cn)\.conf$/.test(path)) {
    return [
      ...CONF,
      'JAVA_OPTS_FOR_JDK_9_AND_LATER JAVA_OPTS',
      '',
      'priority_networks be_port be_http_port heartbeat_service_port brpc_port starlet_port storage_root_path mem_limit',
      text.includes('}/spill/data\n')
        ? '# In the folder that `folders.be_spill` names.'
        : "# On the disk of the first storage folder: StarRocks' own place for it is inside the container.",
      'spill_local_storage_dir',
      '',
      'sys_log_level sys_log_roll_mode sys_log_roll_num',
    ];
  }

  if (path === 'starrocks-fe.env') {
    return [
      'HOST_IP HTTP_PORT RPC_PORT FE_QUERY_PORT EDIT_LOG_PORT DEFAULT_REPLICATION_NUM CLUSTER FE_ROLE FE_HEAP_MIB',
    ];
  }

  if (!/^[^/]+\.env$/.test(path)) return null;
  return [
    'HOST_IP BE_INDEX BE_PORT BE_HTTP_PORT HEARTBEAT_PORT BRPC_PORT STARLET_PORT CLUSTER BE_MEM_LIMIT',
    'BE_STORAGE_ROOT_PATH BE_STORAGE_PATHS',
  ];
}

export const linesWithoutCommentsOrBlanks = (text: string): string[] =>
  text.split('\n').filter(line => !/^\s*(#|$)/.test(line));

/**
 * Rearranges an env or conf file into the layout that release 0.2.0 of this program wrote, so that it hashes as it did
 * then. Keys that 0.2.0 did not have go at the end.
 */
export function toHashedLayout(path: string, text: string): string {
  const layout = layoutOfV020(path, text);
  if (layout === null) return text;

  // Remove only the first match, which is the compiler's own option. A user's copy of it comes later.
  const oldText = path === 'conf/fe/fe.conf' ? text.replace(UTF_8_OPTION, '') : text;
  const [compilerPart = '', userPart = ''] = oldText.split(`\n${USER_CONF_SECTION_HEADING}\n`);
  const settings = new Map(
    linesWithoutCommentsOrBlanks(compilerPart)
      .filter(line => !CONF_LINES_ADDED_AFTER_V020.has(line))
      .map(line => [/^[^\s=]+/.exec(line)?.[0] ?? line, CONF_LINES_OF_V020.get(line) ?? line]),
  );

  const takeLine = (key: string): string[] => {
    const line = settings.get(key);
    settings.delete(key);
    return line === undefined ? [] : [line];
  };

  const knownLines = layout.flatMap(entry =>
    /^(#|$)/.test(entry) ? [entry] : entry.split(' ').flatMap(takeLine),
  );
  const userLines =
    userPart === ''
      ? []
      : ['', '# From cluster.yaml:', ...linesWithoutCommentsOrBlanks(userPart).sort()];
  return [...knownLines, ...settings.values(), ...userLines, ''].join('\n');
}

/**
 * Turns the Compose service of a node into the one that releases up to 0.11.0 wrote, which confined a node less. So the
 * confinement changes no digest, even if the same update changes cluster.yaml. It waits for a new container.
 * @param json of the service, with relative paths
 */
export function withoutConfinement(json: string): string {
  const ownStateFolders =
    /"\.\/state\/[\w-]+:\/opt\/starrocks\/run\/state\/[\w-]+",("\.\/state\/cn:[^"]*",)?/;
  if (!ownStateFolders.test(json)) return json;

  return json
    .replace(ownStateFolders, '"./state:/opt/starrocks/run/state",')
    .replace('"security_opt":["no-new-privileges:true"],', '')
    .replace('"cap_drop":["NET_RAW"],', '')
    .replace(/(:\/opt\/starrocks\/run\/conf\/fe):ro"/, '$1"')
    .replace(/(:\/opt\/starrocks\/run\/conf\/be):ro(","[^"]*\/run\/bin):ro"/, '$1$2"');
}

/** Returns the hash of a mounted file, which becomes part of the digest of each service that mounts the file. */
export function mountedFileDigest(path: string, text: string): string {
  const digestOfV020 = CHANGED_SCRIPTS[path];
  if (digestOfV020 !== undefined) return digestOfV020;

  const code = linesWithoutCommentsOrBlanks(text).join('\n');
  const codeDigest = sha256(code);
  const keptDigest = WHOLE_TEXTS[codeDigest] ?? LATER_SCRIPTS[codeDigest];
  if (keptDigest !== undefined) return keptDigest;

  if (path.startsWith('run/')) return codeDigest;
  if (path.startsWith('conf/grafana/datasources/')) return sha256(`${COMPILED}\n${code}\n`);

  const oldText = text.replace(
    OWN_SECURITY_OPTIONS,
    OWN_SECURITY_OPTIONS.slice(SECURITY_MANAGER_OPTION.length),
  );
  return sha256(toHashedLayout(path, oldText));
}

/** Returns the release that wrote a generated/ whose digests.txt names none. Release 0.1.0 wrote no monitoring/. */
export const unrecordedRelease = (files: ReadonlyMap<string, string>): string =>
  [...files.keys()].some(path => path.startsWith('monitoring/')) ? '0.2.0' : '0.1.0';
