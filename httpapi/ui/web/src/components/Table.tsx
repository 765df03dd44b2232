import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';

export interface Column<T> {
  title: string;
  cell: (row: T) => ComponentChildren;
  /** `end` aligns numbers and buttons to the right; `wide-only` hides the column on narrow screens. */
  class?: string;
  /** Makes the header a button. The caller sorts the rows; `order` is set on the column that they are sorted by. */
  sort?: { order?: 'ascending' | 'descending'; onClick: () => void };
}

interface TableProps<T> {
  label: string;
  rows: T[];
  rowKey: (row: T) => string;
  columns: Column<T>[];
  empty: ComponentChildren;
  pageSize?: number;
}

/** A table that renders long lists a page at a time. */
export function Table<T>({ label, rows, rowKey, columns, empty, pageSize = 100 }: TableProps<T>) {
  const [limit, setLimit] = useState(pageSize);
  if (rows.length === 0) return <>{empty}</>;
  const narrowColumns = columns.filter((column) => !column.class?.includes('wide-only')).length;
  return (
    <div class="table" tabIndex={0} role="group" aria-label={label}>
      <table aria-label={label} style={{ '--columns': columns.length, '--narrow-columns': narrowColumns }}>
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column.title} class={column.class} aria-sort={column.sort?.order}>
                {column.sort ? (
                  <button type="button" class="sort" onClick={column.sort.onClick}>
                    {column.title}
                  </button>
                ) : (
                  column.title
                )}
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
