import type {
  Grantee,
  ResourceGroup,
  SqlUser,
} from '../../../planner/world/accounts/account-types.ts';
import {
  parseGrantRows,
  parseUserName,
  userIdentitySql,
} from '../../../remote/starrocks/accounts/grants.ts';
import { propertiesOf } from '../../../remote/starrocks/accounts/resource-groups.ts';
import { sqlTokens } from '../../../remote/starrocks/session/split-statements.ts';
import type { RoutineLoad } from '../decide/routine-load.ts';
import { LOCKED_PASSWORD_HASH } from '../definitions/accounts.ts';
import { type ClusterDefinitions, NO_DEFINITIONS } from '../definitions/definitions.ts';
import type { ViewDefinition } from '../definitions/views.ts';

/**
 * Reads definitions.sql of a backup of format 1 into data, so that none of it is sent as it is: the script holds what
 * StarRocks displayed, with names unquoted. Accounts count only before the first view, whose text anybody may write.
 */
export function parseDefinitionsScript(script: string): ClusterDefinitions {
  const viewsStart = `${script}\n-- views of `.indexOf('\n-- views of ');
  const accountLines = script.slice(0, viewsStart).split(/;?\n/);
  const { unparsedStatements, ...objects } = parseObjects(script.slice(viewsStart));
  const groupStatements = captures(
    accountLines,
    /^CREATE RESOURCE GROUP IF NOT EXISTS `(.+?)` TO \((.*?)\) WITH (.*)/,
  );
  const groups = groupStatements.map(parseGroup);

  const refusals = captures(script.split('\n'), /^-- (.+): StarRocks did not tell them$/);
  const knownLine =
    /^(--|$|CREATE (ROLE|USER|RESOURCE GROUP) IF NOT EXISTS |GRANT |SET DEFAULT ROLE ALL TO )/;
  const brokenTexts = [
    ...accountLines.filter(line => !knownLine.test(line)),
    ...unparsedStatements,
  ];
  const untold = [
    ...refusals.map(([what = '']) => ({ what, why: 'StarRocks did not tell them' })),
    // Name only the first words, because the rest may hold a secret.
    ...brokenTexts.map(text => ({
      what: `readable form of the text at "${/^[\w `.]{0,60}/.exec(text)?.[0].trim()}"`,
      why: 'a name or a value in it has broken the script, so it was not run',
    })),
  ];

  return { ...NO_DEFINITIONS, ...parseAccounts(accountLines), ...objects, groups, untold };
}

const captures = (texts: readonly string[], form: RegExp): string[][] =>
  texts.flatMap(text => (form.test(text) ? [form.exec(text)?.slice(1) ?? []] : []));

const literalsIn = (text: string): string[] =>
  [...text.matchAll(/'((?:[^'\\]|\\.)*)'/g)].map(([, value = '']) => value.replace(/\\(.)/g, '$1'));

function parseAccounts(lines: readonly string[]): Pick<ClusterDefinitions, 'accounts' | 'habits'> {
  const grantLines = captures(
    lines,
    /^(GRANT .* TO (?:ROLE '?(\w+)'?|(?:USER )?(\S+))(?: WITH GRANT OPTION)?|GRANT .*)$/,
  );
  const rights = grantLines.map(([text = '', role, identity = '']) => {
    const user = parseUserName(identity);
    const grantee: Grantee | null = role !== undefined ? { role } : user && { user };
    const parsed =
      grantee === null
        ? { roles: [], grants: [], unparsedGrants: [text] }
        : parseGrantRows([{ Grants: text }], grantee);
    return { ...parsed, granteeName: role ?? identity };
  });
  const rolesOf = (name: string): string[] =>
    rights.flatMap(({ granteeName, roles }) => (granteeName === name ? roles : []));

  const userLines = captures(
    lines,
    /^CREATE USER IF NOT EXISTS (\S+)(?: IDENTIFIED WITH (\w+)(?: AS (.+))?)?$/,
  );
  const users = userLines.flatMap(([identity = '', plugin, secret = '']): SqlUser[] => {
    const user = parseUserName(identity);
    if (user === null || identity === "'root'@'%'") return [];
    return [{ ...user, login: parseLogin(plugin, secret), roles: rolesOf(identity) }];
  });

  const roleNames = [...captures(lines, /^CREATE ROLE IF NOT EXISTS `(\w+)`$/).flat(), 'public'];
  return {
    accounts: {
      roles: roleNames.map(name => ({ name, comment: '', roles: rolesOf(name) })),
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

function parseLogin(plugin: string | undefined, secret: string): SqlUser['login'] {
  if (plugin === undefined) return 'open';

  const [as = null] = literalsIn(secret);
  return as === LOCKED_PASSWORD_HASH ? 'password' : { plugin, as };
}

function parseGroup([
  name = '',
  classifierList = '',
  propertyList = '',
]: readonly string[]): ResourceGroup {
  const classifiers = classifierList.split(/\), \((?=\w)/).map(text => {
    const rules = captures(text.split(/, (?=\w+(?:='| in \())/), /^(\w+)(.*)/);
    return Object.fromEntries(
      rules.map(([key, values = '']) => [key, literalsIn(values).join().split(',')]),
    );
  });

  const properties = propertyList.split(/(?<='), (?=')/).map(literalsIn);
  return { name, classifiers, properties: propertiesOf(Object.fromEntries(properties)) };
}

function parseObjects(
  script: string,
): Pick<ClusterDefinitions, 'databases' | 'views' | 'loads'> & { unparsedStatements: string[] } {
  // The script has an empty line after each of these statements. Any other semicolon has come out of a name.
  const ends = sqlTokens(script).filter(
    ({ text, index }) => text === ';' && /^;\n(\n|$)/.test(script.slice(index)),
  );
  const starts = [0, ...ends.map(({ index }) => index + 1)];

  const databases: string[] = [];
  const views: ViewDefinition[] = [];
  const loads: RoutineLoad[] = [];
  const unparsedStatements: string[] = [];

  for (const [position, start] of starts.entries()) {
    const text = script.slice(start, ends[position]?.index).replace(/^(--.*|\s)+/, '');
    const database = databases.at(-1) ?? '';
    const [, usedDatabase] = /^USE `([^`]+)`$/.exec(text) ?? [];
    const [, viewKind, view = ''] =
      /^CREATE (VIEW|MATERIALIZED VIEW|EXTERNAL TABLE) `([^`]+)`/.exec(text) ?? [];
    const [, loadName, table = ''] =
      /^CREATE ROUTINE LOAD [^.\s]+\.(\S+) on ([^,\n]*)/.exec(text) ?? [];

    if (usedDatabase !== undefined) databases.push(usedDatabase);
    else if (viewKind !== undefined)
      views.push({ database, table: view, type: viewKind.replace(' ', '_'), text });
    else if (loadName !== undefined)
      loads.push({ database, table, name: loadName, state: '', progress: {}, job: null });
    else if (!/^(CREATE DATABASE IF NOT EXISTS `[^`]+`)?$/.test(text))
      unparsedStatements.push(text);

    // A stray quote has swallowed the statements that follow.
    unparsedStatements.push(...text.split(/;\n\n(?:--.*\n\n)*(?=CREATE )/).slice(1));
  }

  return { databases, views, loads, unparsedStatements };
}
