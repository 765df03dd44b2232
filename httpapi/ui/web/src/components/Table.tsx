import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  /** `end` aligns numbers and buttons to the right; `wide-only` hides the column on narrow screens. */
  class?: string;
}

interface TableProps<T> {
  label: string;
  rows: T[];
  rowKey: (row: T) => string;
  columns: Column<T>[];
  empty: ComponentChildren;
}

const pageSize = 100;

/** A table that renders long lists a page at a time. */
export function Table<T>({ label, rows, rowKey, columns, empty }: TableProps<T>) {
  const [limit, setLimit] = useState(pageSize);
  if (rows.length === 0) return <>{empty}</>;
  return (
    <div class="table" tabIndex={0} role="group" aria-label={label}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={column.class}>
                {column.title}
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {rows.slice(0, limit).map((row) => (
            <tr key={rowKey(row)}>
              {columns.map((column) => (
                <td key={column.title} class={column.class}>
                  {column.cell(row)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {rows.length > limit && (
        <div class="row spread table-footer">
          <span class="muted">
            Showing {limit.toLocaleString()} of {rows.length.toLocaleString()}
          </span>
          <button type="button" onClick={() => setLimit(limit * 2)}>
            Show more
          </button>
        </div>
      )}
    </div>
  );
}
