import { expect, test, vi } from 'vitest';
import { endsOnce } from '../../../../src/apiserver/request/ends-once.ts';

test('each callback of a request runs once, before, at or after its abort, and all share one listener', () => {
  const request = new AbortController();
  const listen = vi.spyOn(request.signal, 'addEventListener');
  const ended: string[] = [];
  const register = (name: string) => endsOnce(request.signal, () => ended.push(name));
  const callbacks = ['a', 'b', 'c'].map(register);
  callbacks[1]!();
  request.abort();
  callbacks.push(register('late'));
  expect(ended).toEqual(['b', 'a', 'c', 'late']);
  for (const callback of callbacks) callback();
  expect(ended).toHaveLength(4);
  expect(listen).toHaveBeenCalledTimes(1);
});
