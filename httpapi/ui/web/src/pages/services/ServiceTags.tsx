import { PagedTable } from '../../catalog/PagedTable';
import { Empty } from '../../components/States';
import { instanceCount, type ListProps } from './useService';

/** Shows how many instances have each tag and metadata value, for example during a rollout. */
export function ServiceTags({ details, paging }: ListProps) {
  return (
    <PagedTable
      label="Tags and metadata"
      counts={details}
      paging={paging}
      rows={details.Tags ?? []}
      rowKey={(row) => `${row.Meta} ${row.Value}`}
      columns={[
        { title: 'Value', cell: (row) => <code>{row.Value}</code> },
        { title: 'Type', cell: (row) => (row.Meta ? 'Metadata' : 'Tag') },
        { title: 'Instances', class: 'end', cell: (row) => `${row.Instances} of ${instanceCount(details)}` },
      ]}
      empty={<Empty title="No tags or metadata">Set them in the service’s registration.</Empty>}
    />
  );
}
