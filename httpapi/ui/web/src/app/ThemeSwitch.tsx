import { useLayoutEffect, useState } from 'preact/hooks';
import { Select } from '../components/Form';

const storageKey = 'lictor-theme';
const themes: [string, string][] = [
  ['system', 'System theme'],
  ['light', 'Light theme'],
  ['dark', 'Dark theme'],
];

export function ThemeSwitch() {
  const [theme, setTheme] = useState(() => localStorage.getItem(storageKey) ?? 'system');
  useLayoutEffect(() => {
    document.documentElement.dataset.theme = theme;
    localStorage.setItem(storageKey, theme);
  }, [theme]);
  return <Select compact label="Theme" value={theme} onChange={setTheme} options={themes} />;
}
