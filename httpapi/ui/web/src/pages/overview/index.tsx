import { useQuery } from '../../api/useQuery';
import { useWatch } from '../../api/useWatch';
import { Page } from '../../components/Page';
import type { AutopilotState } from './autopilot';
import { Backup, backupService } from './Backup';
import { Charts } from './Charts';
import type { Check } from './check';
import { FailingChecks } from './FailingChecks';
import './overview.css';
import { RecentChanges, useRecentHistory } from './RecentChanges';
import { Replicas } from './Replicas';
import { Security } from './Security';
import { ServerChecks } from './ServerChecks';
import { Servers } from './Servers';
import { Summary } from './Summary';

export default function Overview() {
  const autopilot = useQuery<AutopilotState>('/v1/operator/autopilot/state', { poll: 4000 });
  const checks = useWatch<{ checks: Check; 'service-checks': Check }>({
    checks: ['critical', 'warning'],
    'service-checks': backupService,
  });
  const history = useRecentHistory();
  return (
    <Page title="Overview">
      <div class="stack overview">
        <Replicas />
        <FailingChecks query={checks} history={history} />
        <Summary autopilot={autopilot} />
        <RecentChanges history={history} />
        <Charts autopilot={autopilot} />
        <Servers autopilot={autopilot} />
        <ServerChecks />
        <div class="grid">
          <Backup query={checks} />
          <Security />
        </div>
      </div>
    </Page>
  );
}
