/** Git objects, branches and pull requests of one repository, as GitHub's REST keeps them. */
import { createHash } from 'node:crypto';

interface Answer {
  readonly status: number;
  readonly value: unknown;
}

type Body = Readonly<Record<string, unknown>>;

export interface TreeEntry {
  readonly path: string;
  readonly mode: string;
  readonly type: string;
  readonly content?: string;
  /** null removes the file. */
  readonly sha?: string | null;
}

export interface StoredPull {
  number: number;
  title: string;
  body: string;
  state: 'open' | 'closed';
  head: string;
  base: string;
  merged_at?: string;
}

export class GitData {
  readonly pulls: StoredPull[] = [];
  /** Branch → commit. */
  readonly branches = new Map<string, string>();
  readonly #objects = new Map<string, Body>();

  /** Returns what the commit of a branch changes, with the text of each file. */
  changes(branch: string): Map<string, string | null> {
    const commit = this.#objects.get(this.branches.get(branch) ?? '');
    const tree = this.#objects.get(String(commit?.['tree']))?.['tree'] as readonly TreeEntry[];
    return new Map(tree.map(({ path, content, sha }) => [path, content ?? this.#text(sha)]));
  }

  /** Changes the files of a branch's newest commit, and keeps its message. @returns the new commit */
  amend(branch: string): string {
    const sha = 'a'.repeat(40);
    this.#objects.set(sha, {
      ...this.#objects.get(this.branches.get(branch) ?? ''),
      tree: 'b'.repeat(40),
    });
    this.branches.set(branch, sha);
    return sha;
  }

  #text(sha: string | null | undefined): string | null {
    const blob = this.#objects.get(sha ?? '');
    return blob === undefined ? null : Buffer.from(String(blob['content']), 'base64').toString();
  }

  /** Returns null for a path that is none of its own. */
  answer(method: string, path: string, query: URLSearchParams, body: Body): Answer | null {
    const object = /^git\/(blobs|trees|commits)$/.exec(path);
    if (object !== null && method === 'POST') {
      const entries = (body['tree'] ?? []) as readonly TreeEntry[];
      // GitHub answers so whatever else the commit changes.
      if (Array.isArray(entries) && entries.some(one => one.path.startsWith('.github/workflows/')))
        return { status: 403, value: { message: 'Resource not accessible by integration' } };
      const sha = createHash('sha1').update(JSON.stringify(body)).digest('hex');
      this.#objects.set(sha, body);
      return { status: 201, value: { sha } };
    }
    const commit = this.#objects.get(/^git\/commits\/(\w+)$/.exec(path)?.[1] ?? '');
    if (commit !== undefined)
      return { status: 200, value: { ...commit, tree: { sha: commit['tree'] } } };
    const branch = /^git\/refs?\/heads\/(.+)$/.exec(path)?.[1];
    if (branch !== undefined && branch !== 'main') {
      const there = this.branches.get(branch);
      if (there === undefined) return { status: 404, value: { message: 'Not Found' } };
      if (method === 'PATCH') this.branches.set(branch, String(body['sha']));
      return {
        status: 200,
        value: { ref: `refs/heads/${branch}`, object: { sha: this.branches.get(branch) } },
      };
    }
    if (path === 'git/refs') {
      this.branches.set(String(body['ref']).replace('refs/heads/', ''), String(body['sha']));
      return { status: 201, value: {} };
    }
    if (path === 'pulls' && method === 'GET') {
      const head = query.get('head')?.split(':')[1];
      const found = this.pulls
        .filter(one => one.head === head)
        .toReversed()
        .map(one => ({ ...one, head: { ref: one.head, sha: this.branches.get(one.head) } }));
      return { status: 200, value: found.slice(0, Number(query.get('per_page') ?? 30)) };
    }
    if (path === 'pulls') {
      const { title, body: text, head, base } = body as Record<string, string>;
      const pull: StoredPull = {
        number: 70 + this.pulls.length,
        state: 'open',
        title: title ?? '',
        body: text ?? '',
        head: head ?? '',
        base: base ?? '',
      };
      this.pulls.push(pull);
      return { status: 201, value: pull };
    }
    const pull = this.pulls.find(one => path === `pulls/${one.number}`);
    if (pull === undefined) return null;
    return { status: 200, value: Object.assign(pull, method === 'PATCH' ? body : {}) };
  }
}
