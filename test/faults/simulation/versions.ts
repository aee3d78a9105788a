import { decodeCommand, FORMAT, type Format } from '../../../src/protocol/storage/commands.ts';

/** The code as it is. */
export const PRESENT = FORMAT;

/**
 * The code of a release to come. At its own feature level records that expire live twice as long: a replica that took an
 * entry of one level for one of the other would have another state.
 */
export const NEXT: Format = {
  level: FORMAT.level + 1,
  decode(entry) {
    if (entry[0] !== FORMAT.level + 1) return decodeCommand(entry);
    const known = entry.slice();
    known[0] = FORMAT.level;
    const command = decodeCommand(known);
    if (command.kind !== 'batch') return command;
    const operations = command.operations.map((operation) =>
      operation.type === 'put' ? { ...operation, ttlSeconds: operation.ttlSeconds * 2 } : operation,
    );
    return { ...command, operations };
  },
};
