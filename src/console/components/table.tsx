/** A sortable table, whose order and page are in the URL. It renders one page, so that its cost does not grow with the list. */
import type { ComponentChildren, VNode } from 'preact';
import { useMemo } from 'preact/hooks';
import type { ObjectMeta } from '../../machinery/api/object.ts';
import { count } from '../format.ts';
import { param, setParams } from '../route.ts';
import { Age } from './values.tsx';

const PAGE_ROWS = 50;
const collator = new Intl.Collator('en', { numeric: true });

export interface TableColumn<T> {
  title: string;
  cell: (item: T) => ComponentChildren;
  /** Makes the column sortable. */
  order?: (item: T) => string | number;
  /** `optional` columns are left out on a phone. */
  class?: string;
  hideTitle?: boolean;
}

/** It keeps counting, where the server's text for an age would go stale. */
export const AGE_COLUMN: TableColumn<{ metadata: ObjectMeta }> = {
  title: 'Age',
  order: ({ metadata }) => -Date.parse(metadata.creationTimestamp ?? '') || 0,
  cell: ({ metadata }) => <Age time={metadata.creationTimestamp} />,
};

interface Props<T> {
  label: string;
  items: readonly T[];
  columns: readonly TableColumn<T>[];
  keyOf: (item: T) => string;
}

function compare(a: string | number, b: string | number): number {
  if (typeof a !== 'number' || typeof b !== 'number') return collator.compare(String(a), String(b));
  return Number(a > b) - Number(a < b);
}

export function Table<T>({ label, items, columns, keyOf }: Props<T>): VNode {
  const sortParam = Math.trunc(Number(param('sort'))) || 1;
  const sort = { column: Math.abs(sortParam) - 1, sign: Math.sign(sortParam) };
  const wanted = Math.max(Math.trunc(Number(param('page'))) || 1, 1) - 1;
  const setPage = (index: number): void => setParams({ page: index > 0 && index + 1 });
  const order = columns[sort.column]?.order;
  const sorted = useMemo(() => {
    const keyed = items.map((item) => ({ item, key: keyOf(item), value: order?.(item) ?? 0 }));
    return keyed.sort((a, b) => sort.sign * compare(a.value, b.value) || compare(a.key, b.key));
  }, [items, keyOf, order, sort.sign]);
  const last = Math.max(0, Math.ceil(sorted.length / PAGE_ROWS) - 1);
  const page = Math.min(wanted, last);
  const shown = sorted.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS);
  const sortOn = (column: number): void => setParams({ sort: column === sort.column ? -sortParam : column + 1 });
  const direction = sort.sign > 0 ? 'ascending' : 'descending';
  return (
    <>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: it scrolls sideways, also by keyboard */}
      <section class="table" tabIndex={0} aria-label={`${label} table`}>
        <table aria-label={label}>
          <thead>
            <tr>
              {columns.map((column, i) => (
                <th
                  key={i}
                  scope="col"
                  class={column.class}
                  aria-sort={column.order && i === sort.column ? direction : undefined}
                >
                  {column.order ? (
                    <button type="button" onClick={() => sortOn(i)}>
                      {column.title}
                    </button>
                  ) : (
                    <span class={column.hideTitle ? 'hidden' : undefined}>{column.title}</span>
                  )}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {shown.map(({ item, key }) => (
              <tr key={key}>
                {columns.map((column, i) => (
                  <td key={i} class={column.class}>
                    {column.cell(item)}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </section>
      {last > 0 && (
        <nav class="pager" aria-label={`Pages of ${label}`}>
          <span aria-live="polite">
            {count(page * PAGE_ROWS + 1)}–{count(page * PAGE_ROWS + shown.length)} of {count(sorted.length)}
          </span>
          <button type="button" aria-disabled={page === 0} onClick={() => setPage(Math.max(page - 1, 0))}>
            Previous
          </button>
          <button type="button" aria-disabled={page === last} onClick={() => setPage(Math.min(page + 1, last))}>
            Next
          </button>
        </nav>
      )}
    </>
  );
}
