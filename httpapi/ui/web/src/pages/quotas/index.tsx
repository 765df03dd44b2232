import { request } from '../../api/client';
import { useAction } from '../../api/useAction';
import { useQuery } from '../../api/useQuery';
import { href, navigate, route } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { confirmAction } from '../../components/Dialog';
import { Page } from '../../components/Page';
import { Empty, ErrorNotice, QueryState } from '../../components/States';
import { Table } from '../../components/Table';
import { toast } from '../../components/Toast';
import { quotaColumns, warningShare } from './columns';
import { QuotaDialog } from './QuotaDialog';
import { editQuotaHref, kindOf, kinds, newQuotaHref, quotaPath, subjectOf, type Kind, type Quota } from './quotas';
import './quotas.css';

export default function Quotas() {
  const list = useQuery<Quota[]>('/v1/operator/quota', { poll: 3000 });
  const { run, error } = useAction();
  const { query } = route.value;
  const newKind = (Object.keys(kinds) as Kind[]).find((kind) => kind === query.get('new'));
  const edited = list.data?.find(({ Name }) => Name === query.get('edit'));
  const close = () => navigate(href('quotas'), { replace: true });
  const nearLimit = list.data?.filter(({ Utilization = 0 }) => Utilization >= warningShare) ?? [];
  async function remove({ Name }: Quota) {
    if (!(await confirmAction({ title: `Delete quota ${Name}?`, detail: 'Its limits stop applying at once.', action: 'Delete' })))
      return;
    await request(quotaPath(Name), { method: 'DELETE' });
    toast(`Deleted quota ${Name}`);
    list.reload();
  }
  const buttons = (quota: Quota) => (
    <IfAllowed to={[['operator', 'write']]}>
      <div class="row end quota-buttons">
        <button class="small" aria-label={`Edit ${quota.Name}`} onClick={() => navigate(editQuotaHref(quota), { replace: true })}>
          Edit
        </button>
        <button class="small danger" aria-label={`Delete ${quota.Name}`} onClick={() => run(() => remove(quota))}>
          Delete
        </button>
      </div>
    </IfAllowed>
  );
  return (
    <Page
      title="Quotas"
      subtitle="Limits for KV prefixes, services and tokens"
      actions={
        <IfAllowed to={[['operator', 'write']]}>
          <a class="button primary" href={newQuotaHref('kv', '')}>
            Create quota
          </a>
        </IfAllowed>
      }
    >
      <ErrorNotice error={error} />
      {nearLimit.length > 0 && (
        <div class="notice warning">
          At {warningShare * 100}% of a limit or more: {nearLimit.map(({ Name }) => Name).join(', ')}
        </div>
      )}
      <QueryState query={list}>
        {(quotas) => (
          <div class="quota-list">
            {' '}
            <Table
              label="Quotas"
              rows={quotas}
              rowKey={({ Name }) => Name}
              empty={
                <Empty title="No quotas">
                  A quota keeps one tenant from overloading the cluster. <a href={href('top')}>Top</a> shows the heaviest callers.
                </Empty>
              }
              columns={[...quotaColumns, { title: 'Actions', class: 'end', cell: buttons }]}
            />
          </div>
        )}
      </QueryState>
      {edited && (
        <QuotaDialog quota={edited} kind={kindOf(edited)} subject={subjectOf(edited)} onSaved={list.reload} onClose={close} />
      )}
      {newKind && <QuotaDialog kind={newKind} subject={query.get('for') ?? ''} onSaved={list.reload} onClose={close} />}
    </Page>
  );
}
