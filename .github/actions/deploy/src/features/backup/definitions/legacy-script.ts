import { sqlTokens } from '../../../remote/starrocks/split-statements.ts';
import type { RoutineLoad } from '../decide/routine-load.ts';
import { LOCKED_PASSWORD_HASH, type SqlUser } from './accounts.ts';
import { type ClusterDefinitions, NO_DEFINITIONS } from './definitions.ts';
import { type Grantee, parseGrantRows, parseUserName, userIdentitySql } from './grants.ts';
import { propertiesOf, type ResourceGroup } from './resource-groups.ts';
import type { ViewDefinition } from './views.ts';

/**
 * Reads definitions.sql of a backup of format 1 into data, so that none of it is sent as it is: the script holds what
 * StarRocks displayed, with names unquoted. Accounts count only before the first view, whose text anybody may write.
 */
export function parseLegacyScript(script: string): ClusterDefinitions {
  const at = `${script}\n-- views of `.indexOf('\n-- views of ');
  const lines = script.slice(0, at).split(/;?\n/);
  const known = /^(--|$|CREATE (ROLE|USER|RESOURCE GROUP) IF NOT EXISTS |GRANT |SET DEFAULT ROLE ALL TO )/;
  const { unparsedStatements, ...objects } = parseObjects(script.slice(at));
  const groups = captures(lines, /^CREATE RESOURCE GROUP IF NOT EXISTS `(.+?)` TO \((.*?)\) WITH (.*)/).map(parseGroup);
  const refused = captures(script.split('\n'), /^-- (.+): StarRocks did not tell them$/);
  const untold = [
    ...refused.map(([what = '']) => ({ what, why: 'StarRocks did not tell them' })),
    // Name only the first words, because the rest may hold a secret.
    ...[...lines.filter(line => !known.test(line)), ...unparsedStatements].map(text => ({
      what: `readable form of the text at "${/^[\w `.]{0,60}/.exec(text)?.[0].trim()}"`,
      why: 'a name or a value in it has broken the script, so it was not run',
    })),
  ];
  return { ...NO_DEFINITIONS, ...parseAccounts(lines), ...objects, groups, untold };
}

const captures = (texts: readonly string[], form: RegExp): string[][] =>
  texts.flatMap(text => (form.test(text) ? [form.exec(text)?.slice(1) ?? []] : []));

const literalsIn = (text: string): string[] =>
  [...text.matchAll(/'((?:[^'\\]|\\.)*)'/g)].map(([, value = '']) => value.replace(/\\(.)/g, '$1'));

function parseAccounts(lines: readonly string[]): Pick<ClusterDefinitions, 'accounts' | 'habits'> {
  const given = captures(lines, /^(GRANT .* TO (?:ROLE '?(\w+)'?|(?:USER )?(\S+))(?: WITH GRANT OPTION)?|GRANT .*)$/);
  const rights = given.map(([text = '', role, identity = '']) => {
    const user = parseUserName(identity);
    const to: Grantee | null = role !== undefined ? { role } : user && { user };
    const parsed =
      to === null ? { roles: [], grants: [], unparsedGrants: [text] } : parseGrantRows([{ Grants: text }], to);
    return { ...parsed, to: role ?? identity };
  });
  const rolesOf = (name: string): string[] => rights.flatMap(({ to, roles }) => (to === name ? roles : []));
  const created = captures(lines, /^CREATE USER IF NOT EXISTS (\S+)(?: IDENTIFIED WITH (\w+)(?: AS (.+))?)?$/);
  const users = created.flatMap(([identity = '', plugin, secret = '']): SqlUser[] => {
    const [user, [as = null]] = [parseUserName(identity), literalsIn(secret)];
    const login = plugin === undefined ? 'open' : as === LOCKED_PASSWORD_HASH ? 'password' : { plugin, as };
    return user === null || identity === "'root'@'%'" ? [] : [{ ...user, login, roles: rolesOf(identity) }];
  });
  const roles = [...captures(lines, /^CREATE ROLE IF NOT EXISTS `(\w+)`$/).flat(), 'public'];
  return {
    accounts: {
      roles: roles.map(name => ({ name, comment: '', roles: rolesOf(name) })),
      users,
      grants: rights.flatMap(({ grants }) => grants),
      otherRights: [
        ...rights.flatMap(({ unparsedGrants }) => unparsedGrants),
        ...captures(lines, /^-- (In the catalog .*)/).flat(),
      ],
    },
    habits: users
      .filter(user => lines.includes(`SET DEFAULT ROLE ALL TO ${userIdentitySql(user)}`))
      .map(user => ({ user, defaultRoles: user.roles, properties: {} })),
  };
}

function parseGroup([name = '', rules = '', settings = '']: readonly string[]): ResourceGroup {
  const classifiers = rules.split(/\), \((?=\w)/).map(text => {
    const pairs = captures(text.split(/, (?=\w+(?:='| in \())/), /^(\w+)(.*)/);
    return Object.fromEntries(pairs.map(([key, values = '']) => [key, literalsIn(values).join().split(',')]));
  });
  const pairs = settings.split(/(?<='), (?=')/).map(literalsIn);
  return { name, classifiers, properties: propertiesOf(Object.fromEntries(pairs)) };
}

function parseObjects(
  script: string,
): Pick<ClusterDefinitions, 'databases' | 'views' | 'loads'> & { unparsedStatements: string[] } {
  // The script has an empty line after each of these statements. Any other semicolon has come out of a name.
  const ends = sqlTokens(script).filter(({ text, index }) => text === ';' && /^;\n(\n|$)/.test(script.slice(index)));
  const [databases, views, loads, strange]: [string[], ViewDefinition[], RoutineLoad[], string[]] = [[], [], [], []];
  for (const [at, start] of [0, ...ends.map(({ index }) => index + 1)].entries()) {
    const text = script.slice(start, ends[at]?.index).replace(/^(--.*|\s)+/, '');
    const database = databases.at(-1) ?? '';
    const [, used] = /^USE `([^`]+)`$/.exec(text) ?? [];
    const [, kind, view = ''] = /^CREATE (VIEW|MATERIALIZED VIEW|EXTERNAL TABLE) `([^`]+)`/.exec(text) ?? [];
    const [, name, table = ''] = /^CREATE ROUTINE LOAD [^.\s]+\.(\S+) on ([^,\n]*)/.exec(text) ?? [];
    if (used !== undefined) databases.push(used);
    else if (kind !== undefined) views.push({ database, table: view, type: kind.replace(' ', '_'), text });
    else if (name !== undefined) loads.push({ database, table, name, state: '', progress: {}, job: null });
    else if (!/^(CREATE DATABASE IF NOT EXISTS `[^`]+`)?$/.test(text)) strange.push(text);
    // A stray quote has swallowed the statements that follow.
    strange.push(...text.split(/;\n\n(?:--.*\n\n)*(?=CREATE )/).slice(1));
  }
  return { databases, views, loads, unparsedStatements: strange };
}
