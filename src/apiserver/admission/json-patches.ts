import { isObject, type JsonObject, type JsonValue, type KubeObject } from '../../machinery/api/object.ts';
import { jsonPatch } from '../../machinery/apply/json-patch.ts';
import { isFailedTest, jsonPatchFault } from '../../machinery/apply/json-patch-faults.ts';
import { spendOnTree } from '../../machinery/meta/tree-size.ts';
import { StatusError } from '../../machinery/status/status.ts';
import { spend } from '../../util/work-meter.ts';

/** An operation that does not apply, with the reason that upstream gives. */
export class PatchFault extends Error {
  /** Whether it is a test that did not hold. */
  readonly isTest: boolean;

  constructor(message: string, isTest = false) {
    super(message);
    this.isTest = isTest;
  }
}

/** A few copies of a document into itself reach the limit on copied bytes. */
const COPY_STEPS = 500_000;

function attempt(document: JsonValue, operations: JsonValue[]): JsonValue | StatusError {
  spendOnTree(document, 30);
  spendOnTree(operations, 50);
  spend(COPY_STEPS * operations.filter((operation) => isObject(operation) && operation.op === 'copy').length);
  try {
    return jsonPatch(document, operations);
  } catch (error) {
    if (error instanceof StatusError) return error;
    throw error;
  }
}

/** The object after a JSON patch of webhooks or policies; it is not changed itself. Throws a {@link PatchFault}. */
export function applyOperations(given: KubeObject, operations: readonly JsonValue[]): JsonObject {
  // As one patch, so that its limits apply to all operations together.
  const result = attempt(given, [...operations]);
  if (!(result instanceof StatusError)) return result as JsonObject;
  if (result.status.code === 413) throw new PatchFault(result.message);
  // Finds the longest prefix that applies, since the message depends on the document at that point.
  let [document, good, bad] = [given as JsonValue, 0, operations.length];
  while (bad - good > 1) {
    const middle = (good + bad) >> 1;
    const made = attempt(given, operations.slice(0, middle));
    if (made instanceof StatusError) bad = middle;
    else [document, good] = [made, middle];
  }
  throw new PatchFault(jsonPatchFault(document, operations[good]!), isFailedTest(document, operations[good]!));
}
