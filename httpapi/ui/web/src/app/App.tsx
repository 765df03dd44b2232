import { token } from '../api/token';
import { ConfirmHost } from '../components/Dialog';
import { NotFound, QueryState } from '../components/States';
import { ToastHost } from '../components/Toast';
import { useModule } from '../components/useModule';
import { route } from './router';
import { sections, type Section } from './sections';
import { Sidebar } from './Sidebar';

function SectionPage({ section, path }: { section: Section; path: string[] }) {
  return <QueryState query={useModule(section.load)}>{({ default: Page }) => <Page path={path} />}</QueryState>;
}

export function App() {
  const { dc, section: name, path } = route.value;
  const section = sections.find((s) => s.name === name);
  return (
    <>
      <Sidebar />
      <main id="main" tabIndex={-1}>
        {/* The key discards page state when the datacenter or token changes. */}
        {section ? <SectionPage key={`${dc}/${name}/${token.value}`} section={section} path={path} /> : <NotFound />}
      </main>
      <ConfirmHost />
      <ToastHost />
    </>
  );
}
