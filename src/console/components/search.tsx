/** Filters a list by the words in parameter `q`, so that a search can be linked to. */
import type { VNode } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import { MAX_ITEMS } from '../api/live.ts';
import { count } from '../format.ts';
import { param, setParams } from '../route.ts';
import { Notice } from './states.tsx';

export function Search({ label }: { label: string }): VNode {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      if (
        event.key !== '/' ||
        event.ctrlKey ||
        event.metaKey ||
        (event.target as Element).closest('input, select, dialog')
      )
        return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener('keydown', focus);
    return () => removeEventListener('keydown', focus);
  }, []);
  return (
    <input
      ref={input}
      class="search"
      type="search"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={`${label}  ( / )`}
      autocapitalize="off"
      spellcheck={false}
      value={param('q')}
      onInput={(event) => setParams({ q: event.currentTarget.value })}
    />
  );
}

/** The items whose text has every word of the search. */
export function searched<T>(items: readonly T[], textOf: (item: T) => string): readonly T[] {
  const words = param('q').toLowerCase().split(/\s+/).filter(Boolean);
  if (words.length === 0) return items;
  return items.filter((item) => {
    const text = textOf(item).toLowerCase();
    return words.every((word) => text.includes(word));
  });
}

export function NoMatch(): VNode {
  return (
    <Notice title="Nothing matches the search">
      Try other words, or{' '}
      <button type="button" class="link" onClick={() => setParams({ q: undefined })}>
        clear the search
      </button>
      .
    </Notice>
  );
}

export function Truncated({ advice = 'Choose a namespace, or use kubectl.' }: { advice?: string }): VNode {
  return (
    <p class="banner warn">
      Only the first {count(MAX_ITEMS)} are loaded and searched. {advice}
    </p>
  );
}
