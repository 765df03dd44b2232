import { useQuery } from '../api/useQuery';
import { ConfirmHost } from '../components/Dialog';
import { NotFound, QueryState } from '../components/States';
import { ToastHost } from '../components/Toast';
import { useModule } from '../components/useModule';
import { pageLoaders } from '../pages';
import { ClusterStatus } from './ClusterStatus';
import { ErrorBoundary } from './ErrorBoundary';
import { HeldEdit } from './HeldEdit';
import { InterruptedWrite } from './InterruptedWrite';
import { pageKey } from './pageKey';
import { Problems, ProblemsLink, useProblems } from './Problems';
import { route } from './router';
import { sections, type SectionName } from './sections';
import { Sidebar } from './Sidebar';

function SectionPage({ section, path }: { section: SectionName; path: string[] }) {
  return <QueryState query={useModule(pageLoaders[section])}>{({ default: Page }) => <Page path={path} />}</QueryState>;
}

export function App() {
  const { dc, section: name, path } = route.value;
  const section = sections.find((s) => s.name === name)?.name;
  const datacenters = useQuery<string[]>('/v1/catalog/datacenters', { poll: 15_000 }).data;
  const problems = useProblems();
  const needAction = problems.filter((group) => group.needsAction).length;
  const problemsLink = needAction > 0 && section !== 'overview' && <ProblemsLink total={needAction} />;
  return (
    <>
      <Sidebar datacenters={datacenters} needAction={needAction} />
      <main id="main" tabIndex={-1}>
        <ClusterStatus key={dc} datacenters={datacenters} problemsLink={problemsLink}>
          {section === 'overview' && <Problems groups={problems} />}
          <HeldEdit />
          <InterruptedWrite />
          <ErrorBoundary>
            {/* The key discards page state when the datacenter or the user changes. */}
            {section ? <SectionPage key={`${dc}/${name}/${pageKey.value}`} section={section} path={path} /> : <NotFound />}
          </ErrorBoundary>
        </ClusterStatus>
      </main>
      <ConfirmHost />
      <ToastHost />
    </>
  );
}
