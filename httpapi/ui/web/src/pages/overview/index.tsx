import { useWatch } from '../../api/useWatch';
import { Page } from '../../components/Page';
import { useAutopilot } from './autopilot';
import { Backup, backupService } from './Backup';
import { Charts } from './Charts';
import type { Check } from './check';
import { Drained } from './Drained';
import { FailingChecks } from './FailingChecks';
import { FailingImports, useFailingImports } from './FailingImports';
import './overview.css';
import { RecentChanges, useRecentHistory } from './RecentChanges';
import { Replicas } from './Replicas';
import { Security } from './Security';
import { ServerChecks } from './ServerChecks';
import { Servers } from './Servers';
import { Summary } from './Summary';
import { UnreachableServers, useUnreachableServers } from './UnreachableServers';

export default function Overview() {
  const unreachable = useUnreachableServers();
  const autopilot = useAutopilot(unreachable.map((server) => server.Name));
  const checks = useWatch<{ checks: Check; 'service-checks': Check }>({
    checks: ['critical', 'warning'],
    'service-checks': backupService,
  });
  const history = useRecentHistory();
  const imports = useFailingImports();
  return (
    <Page title="Overview">
      <div class="stack overview">
        <UnreachableServers servers={unreachable} />
        <Replicas />
        <FailingChecks query={checks} history={history} importsFail={Boolean(imports.data?.Matches)} />
        <FailingImports query={imports} />
        <Summary autopilot={autopilot} />
        <Drained query={checks} history={history} />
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
