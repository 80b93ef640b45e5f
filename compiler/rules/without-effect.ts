/**
 * Variables of app.env, which hand-made containers often have. StarRocks does not read them, so adding or removing them
 * restarts nothing.
 */
const APP_ENV_VARIABLES = new Set(['KAFKA_HOST', 'LOCAL_HOST']);

export const isAppEnvVariable = (variable: string): boolean => APP_ENV_VARIABLES.has(variable);

/**
 * Whether a mounted file is a script that nothing refers to, such as the entrypoint of a hand-made container. Adding or
 * removing it restarts nothing.
 * @param named all text that could start a script in the container, such as its conf file and its environment
 */
export const isUnusedScript = (target: string, named: string): boolean =>
  target.endsWith('.sh') && !named.includes(target);
