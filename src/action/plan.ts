/** Decides from the workflow's event what a hosted preview is called and how long it lives. */
import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import type { HostedInputs } from './inputs.ts';
import { runnerVariable } from './runner.ts';

const MAX_NAME_LENGTH = 63;

export interface Plan {
  name: string;
  /** A pull request's preview has the same name in every run, and the others have a new one. */
  operation: 'create' | 'replace' | 'delete';
  keep: boolean;
}

interface Repository {
  repo: { id: number } | null;
}

interface PullRequest {
  number: number;
  state: 'open' | 'closed';
  head: Repository;
  base: Repository;
}

export function planPreview(inputs: HostedInputs): Plan {
  const event = JSON.parse(readFileSync(runnerVariable('GITHUB_EVENT_PATH'), 'utf8')) as { pull_request?: PullRequest };
  const pull = event.pull_request;
  requireToken(pull);
  const keep = inputs.keep ?? pull !== undefined;
  // Every name ends with the repository's id and one word, which a quota reserves with `*-{uid}-{word}`.
  const repository = runnerVariable('GITHUB_REPOSITORY_ID');
  if (pull === undefined || !keep) {
    const end = `-${repository}-${randomBytes(4).toString('hex')}`;
    const name = `${inputs.name}-${runnerVariable('GITHUB_RUN_ID')}`.slice(0, MAX_NAME_LENGTH - end.length) + end;
    return { name, operation: 'create', keep };
  }
  const name = `${inputs.name}-${repository}-${pull.number}`;
  return { name, operation: pull.state === 'closed' ? 'delete' : 'replace', keep };
}

function requireToken(pull: PullRequest | undefined): void {
  if (process.env.ACTIONS_ID_TOKEN_REQUEST_URL && process.env.ACTIONS_ID_TOKEN_REQUEST_TOKEN) return;
  throw new Error(
    pull !== undefined && pull.head.repo?.id !== pull.base.repo?.id
      ? 'A pull request from a fork gets no OIDC token, so it cannot have a hosted preview. Skip the job, or use a local cluster.'
      : 'A hosted preview needs an OIDC token. Add "id-token: write" to the permissions of the job.',
  );
}
