import type { Handler } from '../runtime/client.ts';

/** The handler of a queue whose items are `KIND:SUBJECT`. An item without a colon is a kind alone. */
export const bySubject =
  (handlers: Readonly<Record<string, Handler>>): Handler =>
  async (cluster, item) => {
    const [kind = ''] = item.split(':', 1);
    return (await handlers[kind]?.(cluster, item.slice(kind.length + 1))) ?? 'done';
  };
