import type { Revision } from '../../../src/protocol/storage/keyspace.ts';
import type { Status } from '../../../src/protocol/wire/messages.ts';

/** Why a replica does not serve an operation. It becomes the status of the response. */
export class Rejection extends Error {
  readonly status: Exclude<Status, 'ok'>;
  readonly revision: Revision;

  constructor(status: Exclude<Status, 'ok'>, revision: Revision = 0) {
    super(status);
    this.status = status;
    this.revision = revision;
  }
}
