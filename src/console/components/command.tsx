import type { VNode } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import { shellWord } from '../../util/shell.ts';

/** Quotes each word for a shell. Absent words are left out. */
export const commandLine = (...words: (string | false | undefined)[]): string =>
  words.flatMap((word) => (word ? shellWord(word) : [])).join(' ');

/** `NAME VALUE`, or nothing without a value. */
export const flag = (name: string, value: string | undefined): string[] => (value ? [name, value] : []);

export function CopyButton({ text, label }: { text: string; label: string }): VNode {
  const [outcome, setOutcome] = useState<string>();
  useEffect(() => {
    const timer = outcome && setTimeout(() => setOutcome(undefined), 2000);
    return () => void (timer && clearTimeout(timer));
  }, [outcome]);
  const copy = (): Promise<void> =>
    navigator.clipboard.writeText(text).then(
      () => setOutcome('Copied'),
      () => setOutcome('Not allowed'),
    );
  return (
    <button type="button" class="small" aria-label={outcome ?? label} aria-live="polite" onClick={copy}>
      {outcome ?? 'Copy'}
    </button>
  );
}

export function Command({ text }: { text: string }): VNode {
  return (
    <div class="command">
      <code>
        {text.split(/(?<= )(--?[a-z-]{1,20})/).map((part, i) =>
          i % 2 === 0 ? (
            part
          ) : (
            <span key={i} class="flag">
              {part}
            </span>
          ),
        )}
      </code>
      <CopyButton text={text} label="Copy command" />
    </div>
  );
}
