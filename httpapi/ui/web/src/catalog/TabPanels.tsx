import { Fragment, type ComponentChildren } from 'preact';
import { Tabs } from '../components/Page';

interface Panel {
  /** The URL segment. */
  name: string;
  title: string;
  hidden?: boolean;
  content: ComponentChildren;
}

/** Shows the selected panel, or the first one if the name is unknown. */
export function TabPanels({ base, selected, panels }: { base: string; selected?: string; panels: Panel[] }) {
  const shown = panels.filter((panel) => !panel.hidden);
  const current = shown.find((panel) => panel.name === selected) ?? shown[0];
  return (
    <>
      <Tabs tabs={shown.map((panel) => ({ title: panel.title, href: `${base}/${panel.name}`, current: panel === current }))} />
      <Fragment key={current?.name}>{current?.content}</Fragment>
    </>
  );
}
