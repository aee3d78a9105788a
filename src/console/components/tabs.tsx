import type { VNode } from 'preact';

export interface Tab {
  id: string;
  label: string;
  href: string;
}

interface Props {
  label: string;
  tabs: Tab[];
  current: string;
  style?: 'tabs' | 'segments';
}

export function Tabs({ label, tabs, current, style = 'tabs' }: Props): VNode {
  return (
    <nav class={style} aria-label={label}>
      {tabs.map((tab) => (
        <a key={tab.id} href={tab.href} aria-current={tab.id === current ? 'page' : undefined}>
          {tab.label}
        </a>
      ))}
    </nav>
  );
}
