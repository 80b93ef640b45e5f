import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import type { ConfLines } from '../schema/settings.ts';
import { checkPlaintextEnvSecrets, envSecrets } from './secret-detection.ts';
import { checkEachHost, type UnvalidatedCluster } from './unvalidated-cluster.ts';

/** The keys of cluster.yaml that hold environment variables. */
type Owner = `${'fe' | 'be'}_${'env' | 'secrets'}`;

/**
 * The variables that the compiler writes into the env files. The entrypoint scripts load them over the container's
 * environment, so a user's value would be lost.
 */
const COMPILER_VARIABLES: ReadonlySet<string> = new Set([
  'HOST_IP',
  'CLUSTER',
  'FE_INDEX',
  'FE_ROLE',
  'FE_HEAP_MIB',
  'KEEPS_CORE_LIMIT',
  'DEFAULT_REPLICATION_NUM',
  'HTTP_PORT',
  'RPC_PORT',
  'FE_QUERY_PORT',
  'EDIT_LOG_PORT',
  'MASTER_HOST',
  'MASTER_FE_HOST',
  'MASTER_FE_EDIT_LOG_PORT',
  'MASTER_FE_QUERY_PORT',
  'FE_HOST',
  'BE_INDEX',
  'BE_PORT',
  'BE_HTTP_PORT',
  'HEARTBEAT_PORT',
  'BRPC_PORT',
  'STARLET_PORT',
  'BE_MEM_LIMIT',
  'BE_STORAGE_ROOT_PATH',
  'BE_STORAGE_PATHS',
]);

/** Variables that the start scripts of StarRocks set anew (start_fe.sh, start_backend.sh, common.sh). */
const START_SCRIPT_VARIABLES =
  /^(STARROCKS_(HOME|ROOT)|DORIS_HOME|LOG_DIR|PID_DIR|UDF_RUNTIME_DIR|DATE)$/;
const JAVA_OPTIONS_VARIABLES = /^(JAVA_OPTS(_FOR_JDK_\w+)?|LIBHDFS_OPTS)$/;
const HEAP_VARIABLES = /^FE_(ENABLE_AUTO_JVM_XMX_DETECT|JVM_XMX_PERCENTAGE)$/;

/** Whether this is an environment variable from which every JVM reads additional options. */
export const isJvmOptionsVariable = (name: string): boolean =>
  /^(JAVA_TOOL_OPTIONS|JDK_JAVA_OPTIONS|_JAVA_OPTIONS)$/.test(name);

/** Variables that only the entrypoints of StarRocks' images read, which are for Kubernetes. */
const KUBERNETES_VARIABLES =
  /^(HOST_TYPE|FE_SERVICE_NAME|CONFIGMAP_MOUNT_PATH|LOG_CONSOLE|POD_\w+)$/;

function whyVariableIsRefused(name: string, owner: Owner): MessageAndHint | undefined {
  const refuse = (message: string, hint = 'Delete the line.'): MessageAndHint => ({
    message: `\`${name}\` ${message}`,
    hint,
  });

  if (!/^[A-Za-z_][A-Za-z0-9_]*$/.test(name))
    return refuse(
      'is not the name of an environment variable.',
      'A name holds letters, digits and `_`.',
    );
  if (COMPILER_VARIABLES.has(name))
    return refuse(`is written by the compiler and cannot be set in \`${owner}\`.`);
  if (JAVA_OPTIONS_VARIABLES.test(name))
    return refuse(
      'is replaced by the JVM options of the conf file.',
      `Write the options as \`${owner.slice(0, 2)}_java_options\`.`,
    );
  if (HEAP_VARIABLES.test(name))
    return refuse('sets the heap of the FE.', 'Write the heap as `resources.fe_heap`.');
  if (START_SCRIPT_VARIABLES.test(name)) return refuse("is set by StarRocks' own start scripts.");
  if (KUBERNETES_VARIABLES.test(name))
    return refuse("is read only by the entrypoints of StarRocks' images.");
  if (name === 'MYSQL_PWD')
    return refuse("is root's password, which no machine needs: the deploy registers the nodes.");
  if (owner.endsWith('secrets') && isJvmOptionsVariable(name))
    return refuse('would be in the log: every JVM prints it when it starts.');
  if (name === 'PATH') return refuse('would hide the programs of the image.');
  return undefined;
}

/** Tells whether `fe_env` and `be_env` refuse a variable, because the compiler or StarRocks sets it. */
export const isReservedEnvName = (name: string): boolean =>
  whyVariableIsRefused(name, 'fe_env') !== undefined;

/** Drops reserved variables: `fe_secrets` refuses them too, so no hint may suggest moving them there. */
const withoutReserved = (variables: ConfLines): ConfLines =>
  variables.filter(({ name }) => !isReservedEnvName(name));

export const checkContainerEnvAndSecrets = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ fe_env, be_env, fe_secrets, be_secrets }) => [
    ...checkVariables(fe_env, 'fe_env'),
    ...checkPlaintextEnvSecrets(withoutReserved(fe_env), 'fe_secrets'),
    ...checkVariables(be_env, 'be_env'),
    ...checkPlaintextEnvSecrets(withoutReserved(be_env), 'be_secrets'),
    ...checkVariables(envSecrets(fe_secrets), 'fe_secrets'),
    ...checkVariables(envSecrets(be_secrets), 'be_secrets'),
  ]);

const checkVariables = (variables: ConfLines, owner: Owner): ClusterYamlFinding[] =>
  variables.flatMap(({ name, key }): ClusterYamlFinding[] => {
    const reason = whyVariableIsRefused(name, owner);
    return reason === undefined ? [] : [{ code: 'E_ENVIRONMENT', at: key, ...reason }];
  });
