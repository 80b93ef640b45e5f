/** The environment variable with the password of the deploy user, unless `starrocks.password` names another one. */
export const DEFAULT_PASSWORD_VARIABLE = 'STARROCKS_PASSWORD';

/** The environment variable with root's password, if deploys log in as another user. */
export const ROOT_PASSWORD_VARIABLE = 'STARROCKS_ROOT_PASSWORD';
