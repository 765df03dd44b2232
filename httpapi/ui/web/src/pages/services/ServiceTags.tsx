import { metaTerms } from '../../catalog/names';
import { SearchTable } from '../../catalog/SearchTable';
import type { Entry } from '../../catalog/types';
import { Empty } from '../../components/States';

const occurrences = (type: string, values: string[]) =>
  [...Map.groupBy(values.toSorted(), (value) => value)].map(([value, { length }]) => ({ type, value, length }));

/** Shows how many instances have each tag and metadata value, for example during a rollout. */
export function ServiceTags({ instances }: { instances: Entry[] }) {
  const tags = instances.flatMap((entry) => [...new Set(entry.Service.Tags)]);
  const meta = instances.flatMap((entry) => metaTerms(entry.Service.Meta));
  return (
    <SearchTable
      label="Tags and metadata"
      rows={[...occurrences('Tag', tags), ...occurrences('Metadata', meta)]}
      rowKey={(row) => row.type + row.value}
      terms={(row) => [row.value]}
      columns={[
        { title: 'Value', cell: (row) => <code>{row.value}</code> },
        { title: 'Type', cell: (row) => row.type },
        { title: 'Instances', class: 'end', cell: (row) => `${row.length} of ${instances.length}` },
      ]}
      empty={<Empty title="No tags or metadata">Set them in the service’s registration.</Empty>}
    />
  );
}
