/** Status causes by which commands tell the server's conditions apart. Older commands read the messages instead. */
import type { StatusError } from './status.ts';

export type ServerCause =
  | 'ClusterSuspended'
  | 'OperationInProgress'
  | 'SpendingLimit'
  | 'StorageLost'
  | 'RootKeyMissing'
  | 'RootKeyMismatch'
  | 'OwnerQuotaExceeded';

export function withCause(reason: ServerCause, error: StatusError): StatusError {
  error.status.details = { ...error.status.details, causes: [{ reason, message: error.message }] };
  return error;
}

export const statusHasCause = (
  status: { details?: { causes?: { reason?: string | undefined }[] } | undefined } | undefined,
  cause: ServerCause,
): boolean => status?.details?.causes?.some(({ reason }) => reason === cause) === true;
