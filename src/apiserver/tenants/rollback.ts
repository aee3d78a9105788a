/** The check before a rollback to an earlier release of Gunwale, as both the Worker and the CLI see it. */

/** An operator route. `?to=RELEASE` checks a page of clusters, and `&continue=` the next. */
export const ROLLBACK_PATH = '/gunwale/v1/rollback';

export interface RollbackIssue {
  /** A warning does not prevent the rollback. */
  severity: 'error' | 'warning';
  /** Names the kind of issue, for scripts. */
  reason: string;
  /** `deployment`, `cluster/NAME` or `quota/NAME`. */
  subject: string;
  message: string;
  remedy: string;
}

export interface RollbackPage {
  issues: RollbackIssue[];
  continue?: string | undefined;
}
