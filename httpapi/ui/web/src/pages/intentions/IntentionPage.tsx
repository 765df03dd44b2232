import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { href, navigate } from '../../app/router';
import { Managed } from '../../apply/Managed';
import { IfAllowed } from '../../auth/IfAllowed';
import { confirmAction } from '../../components/Dialog';
import { Page } from '../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { toast } from '../../components/Toast';
import { entryPath, type Entry } from '../config/entries';
import { ExternalSource } from '../config/ExternalSource';
import { IntentionForm } from './IntentionForm';
import { breadcrumbs, hasSlug, intentionsPath, intentionTitle, type Intention } from './intentions';
import { deleteIntention } from './write';

async function remove(intention: Intention) {
  const detail = (
    <div class="stack">
      <p>Wildcard intentions or the default policy will then decide {intentionTitle(intention)}.</p>
      <Managed subject={{ entry: `service-intentions/${intention.DestinationName}` }} />
    </div>
  );
  if (!(await confirmAction({ title: 'Delete intention?', detail, action: 'Delete', scope: 'global' }))) return;
  await deleteIntention(intention);
  toast('Intention deleted');
  navigate(href('intentions'));
}

export function IntentionPage({ id }: { id: string }) {
  const query = useQuery<Intention[]>(intentionsPath);
  const intention = query.data?.find((i) => hasSlug(i, id));
  const entry = useQuery<Entry>(intention ? entryPath('service-intentions', intention.DestinationName) : null);
  const { run, error } = useAction();
  return (
    <Page
      title={intention ? intentionTitle(intention) : 'Intention'}
      breadcrumbs={breadcrumbs()}
      actions={
        intention && (
          <>
            <a class="button" href={href('config', 'service-intentions', intention.DestinationName)}>
              Open config entry
            </a>
            <IfAllowed to={[['intention', 'write', intention.DestinationName]]}>
              <button class="danger" onClick={() => run(() => remove(intention))}>
                Delete
              </button>
            </IfAllowed>
          </>
        )
      }
    >
      <ErrorNotice error={error} />
      <ExternalSource meta={intention?.Meta ?? entry.data?.Meta} />
      <QueryState query={query}>
        {() =>
          intention ? (
            <IntentionForm initial={intention} />
          ) : (
            <Empty title="Intention not found">It was deleted, or your token cannot read it.</Empty>
          )
        }
      </QueryState>
    </Page>
  );
}
