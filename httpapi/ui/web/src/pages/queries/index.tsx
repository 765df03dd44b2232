import type { SectionProps } from '../../app/sections';
import { Page } from '../../components/Page';
import { breadcrumbs, emptyQuery } from './queries';
import { QueryForm } from './QueryForm';
import { QueryList } from './QueryList';
import { QueryPage } from './QueryPage';

export default function Queries({ path: [id, tab] }: SectionProps) {
  if (!id) return <QueryList />;
  if (id !== 'create') return <QueryPage key={`${id}/${tab}`} id={id} editing={tab === 'edit'} />;
  return (
    <Page title="New prepared query" breadcrumbs={breadcrumbs()}>
      <QueryForm initial={emptyQuery} />
    </Page>
  );
}
