import { expect, it, onTestFinished, vi } from 'vitest';
import { Contact } from '../../../src/keyspace/routing/contact.ts';

it('takes a forgotten replica for silent only if it has missed a survey', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const contact = new Contact();
  const survey = (responding: number[]): void => {
    expect(contact.beginSurvey()).toBe(true);
    for (const id of responding) contact.heard(id);
    vi.advanceTimersByTime(1_000);
  };
  survey([1, 2, 3]);
  contact.forget(1);
  expect([contact.isRecent(1), contact.isSilent(1, 3)]).toEqual([false, false]);
  vi.advanceTimersByTime(4_000);
  survey([2, 3]);
  expect(contact.isSilent(1, 3)).toBe(true);
});
