import { useQuery } from '../../api/useQuery';
import { Page } from '../../components/Page';
import type { AutopilotState } from './autopilot';
import { Backup } from './Backup';
import { Charts } from './Charts';
import { FailingChecks } from './FailingChecks';
import './overview.css';
import { Security } from './Security';
import { Servers } from './Servers';
import { Summary } from './Summary';

export default function Overview() {
  const autopilot = useQuery<AutopilotState>('/v1/operator/autopilot/state', { poll: 4000 });
  return (
    <Page title="Overview">
      <div class="stack overview">
        <Summary autopilot={autopilot} />
        <Charts autopilot={autopilot} />
        <Servers autopilot={autopilot} />
        <FailingChecks />
        <div class="grid">
          <Backup />
          <Security />
        </div>
      </div>
    </Page>
  );
}
