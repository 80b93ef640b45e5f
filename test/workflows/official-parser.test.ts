import { readdirSync, readFileSync } from 'node:fs';
import { validate } from '@actions/languageservice';
import { NoOperationTraceWriter, parseWorkflow } from '@actions/workflow-parser';
import * as older from 'older-workflow-parser';
import { describe, expect, it } from 'vitest';
import { TextDocument } from 'vscode-languageserver-textdocument';
import { parse } from 'yaml';

const folder = '.github/workflows';
/** The folder has a README too. */
const workflows = readdirSync(folder).filter(name => name.endsWith('.yml'));

/** Inputs of other people's actions in their pinned versions, so that the test needs no network. */
const INPUTS: Readonly<Record<string, readonly string[]>> = {
  'actions/checkout': ['ref', 'fetch-depth', 'persist-credentials'],
  'actions/upload-artifact': ['name', 'path', 'overwrite'],
  'actions/setup-node': ['node-version', 'package-manager-cache'],
  'actions/attest-build-provenance': ['subject-path'],
};

const actionsMetadataProvider = {
  fetchActionMetadata: async ({
    owner,
    name,
    path,
  }: {
    owner: string;
    name: string;
    path?: string;
  }) => {
    const inputs = INPUTS[`${owner}/${name}${path === undefined ? '' : `/${path}`}`];
    if (inputs === undefined) return undefined;
    return {
      name,
      description: name,
      inputs: Object.fromEntries(inputs.map(input => [input, { description: input }])),
    };
  },
};

async function findings(file: string, text: string): Promise<string[]> {
  const document = TextDocument.create(`file:///${file}`, 'yaml', 1, text);
  const all = await validate(document, { actionsMetadataProvider });
  return all.map(({ range, message }) => `${file}:${range.start.line + 1}: ${message}`);
}

describe("GitHub's own parser", () => {
  it.each(workflows)('validates %s without a finding', async name => {
    expect(await findings(`${folder}/${name}`, readFileSync(`${folder}/${name}`, 'utf8'))).toEqual(
      [],
    );
  });

  it.each(workflows)('parses %s without an error', name => {
    const { context, value } = parseWorkflow(
      { name, content: readFileSync(`${folder}/${name}`, 'utf8') },
      new NoOperationTraceWriter(),
    );
    expect(context.errors.getErrors()).toEqual([]);
    expect(value).toBeDefined();
  });

  it('accepts the action.yml of the deploy Action', async () => {
    const file = '.github/actions/deploy/action.yml';
    const text = readFileSync(file, 'utf8');
    expect(await findings(file, text)).toEqual([]);
    expect(parse(text).runs).toEqual({ using: 'node24', main: 'dist/index.cjs' });
  });

  it('rejects a wrong key, an unknown job, or an input that does not exist', async () => {
    const deploy = readFileSync(`${folder}/deploy.yml`, 'utf8');
    for (const [from, to] of [
      ['timeout-minutes: 5', 'timeout: 5'],
      ['needs: plan', 'needs: plans'],
      ['fetch-depth: 0', 'fetch-dept: 0'],
    ] as const) {
      expect(await findings('deploy.yml', deploy.replace(from, to)), to).not.toEqual([]);
    }
  });
});

/** Parses with a version from before `environment.deployment` and `concurrency.queue`, as Enterprise Server has it. */
function refusedByOlder(name: string, content: string): string[] {
  const { context } = older.parseWorkflow({ name, content }, new older.NoOperationTraceWriter());
  return context.errors.getErrors().map(({ message }) => message);
}

describe('the older workflow parser of GitHub Enterprise Server', () => {
  it.each(workflows)('accepts %s', name => {
    const text = readFileSync(`${folder}/${name}`, 'utf8');
    expect(refusedByOlder(name, text)).toEqual([]);
  });

  it('rejects the keys `deployment` and `queue`, which only github.com knows', () => {
    const text = readFileSync(`${folder}/deploy-cluster.yml`, 'utf8')
      .replace('-approval\n', '-approval\n      deployment: false\n')
      .replace('cancel-in-progress: false', 'queue: max');
    expect(refusedByOlder('deploy-cluster.yml', text)).toEqual([
      expect.stringContaining("Unexpected value 'deployment'"),
      expect.stringContaining("Unexpected value 'queue'"),
    ]);
  });
});
