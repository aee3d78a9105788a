import { signal } from '@preact/signals';
import type { VNode } from 'preact';

const SHOWN_MS = 6_000;
const message = signal('');
let timer: number | undefined;

export function notify(text: string): void {
  message.value = text;
  clearTimeout(timer);
  timer = setTimeout(() => {
    message.value = '';
  }, SHOWN_MS);
}

export function Toast(): VNode {
  return <div role="status">{message.value && <p class="toast">{message.value}</p>}</div>;
}
