import { route } from '../../app/router';
import type { SectionProps } from '../../app/sections';
import { Page } from '../../components/Page';
import { IntentionForm } from './IntentionForm';
import { IntentionList } from './IntentionList';
import { IntentionPage } from './IntentionPage';
import { breadcrumbs } from './intentions';

export default function Intentions({ path: [id] }: SectionProps) {
  if (!id) return <IntentionList />;
  if (id !== 'create') return <IntentionPage key={id} id={id} />;
  const { query } = route.value;
  return (
    <Page title="New intention" breadcrumbs={breadcrumbs()}>
      <IntentionForm
        isNew
        initial={{ SourceName: query.get('source') ?? '', DestinationName: query.get('destination') ?? '', Action: 'allow' }}
      />
    </Page>
  );
}
