import type { VNode } from 'preact';
import { useMemo, useState } from 'preact/hooks';
import type { KubeObject } from '../../machinery/api/object.ts';
import { stringifyYaml } from '../../machinery/codec/yaml/print.ts';
import { apiVersionOf, type ResourceType } from '../api/resources.ts';
import { CopyButton } from '../components/command.tsx';
import { decodedValue, isSecret, redacted } from './redact.ts';

/** Longer documents are shown without colors, which take three nodes a line. */
const MAX_COLORED_LINES = 2_000;
const KEY = /^([ -]*(?:-|[\w./][\w./-]*):)( .*)?$/;

function colored(text: string): (VNode | string)[] | string {
  const lines = text.split('\n');
  if (lines.length > MAX_COLORED_LINES) return text;
  return lines.flatMap((line, i) => {
    const [, key, rest = ''] = KEY.exec(line) ?? [];
    const end = i < lines.length - 1 ? '\n' : '';
    return key === undefined ? line + end : [<b key={i}>{key}</b>, rest + end];
  });
}

export function YamlView({ type, object }: { type: ResourceType; object: KubeObject }): VNode {
  const [revealed, setRevealed] = useState(false);
  const hidden = useMemo(() => redacted(type, object), [type, object]);
  const text = useMemo(() => {
    // The items of a list have no apiVersion and kind.
    const shown = { apiVersion: apiVersionOf(type), kind: type.kind, ...(revealed ? object : (hidden ?? object)) };
    return stringifyYaml(shown);
  }, [type, object, hidden, revealed]);
  const values = revealed && isSecret(type) ? Object.entries((object.data ?? {}) as Record<string, string>) : [];
  return (
    <>
      <div class="code">
        <div class="code-bar">
          <span class="muted">Live, without managedFields</span>
          {hidden && (
            <button type="button" class="small" onClick={() => setRevealed(!revealed)}>
              {revealed ? 'Hide values' : 'Reveal values'}
            </button>
          )}
          <CopyButton text={text} label="Copy YAML" />
        </div>
        {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls, also by keyboard */}
        <section class="scroll" tabIndex={0} aria-label="YAML">
          <pre>{colored(text)}</pre>
        </section>
      </div>
      {values.length > 0 && (
        <section class="card values" aria-label="Decoded values">
          <h3>Decoded values</h3>
          <dl>
            {values.map(([key, value]) => (
              <div key={key}>
                <dt>{key}</dt>
                <dd>
                  <pre>{decodedValue(value ?? '') ?? '(binary)'}</pre>
                </dd>
              </div>
            ))}
          </dl>
        </section>
      )}
    </>
  );
}
