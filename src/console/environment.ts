/** The state of the browser, as signals. */
import { computed, effect, type ReadonlySignal, type Signal, signal } from '@preact/signals';

export const visible: Signal<boolean> = signal(!document.hidden);
/** Raising it makes every open subscription connect again. */
export const attempt: Signal<number> = signal(0);
/** For relative times and new TTLs: by the server's clock, once that is known. */
export const now: Signal<number> = signal(Date.now());

let skewMs = 0;

/** Takes a Date header, which is too coarse for small corrections. */
export function noteServerTime(date: string | null): void {
  const skew = Date.parse(date ?? '') - Date.now();
  if (Math.abs(skew - skewMs) < 5_000 || Number.isNaN(skew)) return;
  skewMs = skew;
  now.value = Date.now() + skewMs;
}

export function reconnect(): void {
  attempt.value++;
}

document.addEventListener('visibilitychange', () => {
  now.value = Date.now() + skewMs;
  visible.value = !document.hidden;
});
for (const event of ['online', 'offline']) addEventListener(event, reconnect);
setInterval(() => {
  if (!document.hidden) now.value = Date.now() + skewMs;
}, 1000);

/** A browser's privacy settings can make any access to storage throw. The console then works without it. */
export function stored(area: 'localStorage' | 'sessionStorage', key: string, value?: string | null): string | null {
  try {
    if (value === null) window[area].removeItem(key);
    else if (value !== undefined) window[area].setItem(key, value);
    return window[area].getItem(key);
  } catch {
    return null;
  }
}

const THEME_KEY = 'gunwale-theme';
const darkQuery = matchMedia('(prefers-color-scheme: dark)');
const prefersDark = signal(darkQuery.matches);
const chosenTheme = signal(stored('localStorage', THEME_KEY));

darkQuery.addEventListener('change', () => {
  prefersDark.value = darkQuery.matches;
});

export const isDark: ReadonlySignal<boolean> = computed(() =>
  chosenTheme.value === null ? prefersDark.value : chosenTheme.value === 'dark',
);

/** Choosing the system's theme means following the system again. */
export function toggleTheme(): void {
  const other = isDark.value ? 'light' : 'dark';
  chosenTheme.value = isDark.value === prefersDark.value ? other : null;
  stored('localStorage', THEME_KEY, chosenTheme.value);
}

effect(() => {
  document.documentElement.dataset.theme = isDark.value ? 'dark' : 'light';
});
