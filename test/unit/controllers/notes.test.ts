import { expect, test } from 'vitest';
import { Notes } from '../../../src/controllers/runtime/notes.ts';

test('concurrent runs lose no update of a shared note, also after one that throws', async () => {
  const rows = new Map<string, string>();
  const storage = {
    get: async (key: string) => rows.get(key),
    put: async (key: string, text: string) => void rows.set(key, text),
  };
  const notes = () => new Notes(storage as never, 0, () => true);
  const increment = () => notes().update<number>('count', (count = 0) => count + 1);
  const fail = () =>
    notes().update('count', () => {
      throw new Error('failed');
    });
  const results = await Promise.allSettled([increment(), increment(), fail(), increment()]);
  expect(results.map(({ status }) => status)).toEqual(['fulfilled', 'fulfilled', 'rejected', 'fulfilled']);
  expect(await notes().get('count')).toBe(3);
});
