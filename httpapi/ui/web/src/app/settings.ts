/** Agent settings, which the agent writes into index.html. */
interface Settings {
  ContentPath: string;
  Datacenter: string;
  PrimaryDatacenter: string;
  Node: string;
  Domain: string;
  ACLs: boolean;
  BackupService: string;
  /** The agent reads measured traffic from Prometheus. */
  ServiceMetrics?: boolean;
  DashboardURLTemplates: Record<string, string> | null;
}

const devServerSettings: Settings = {
  ContentPath: '/',
  Datacenter: 'dc1',
  PrimaryDatacenter: 'dc1',
  Node: '',
  Domain: 'consul',
  ACLs: true,
  BackupService: '',
  DashboardURLTemplates: null,
};
const content = document.querySelector<HTMLMetaElement>('meta[name=lictor-settings]')?.content;

export const settings = content ? (JSON.parse(content) as Settings) : devServerSettings;

/** The UI's path as the browser sees it, with a trailing slash. */
export const uiBase = content ? new URL(import.meta.url).pathname.replace(/_static\/[^/]+$/, '') : '/';

/** The prefix of /v1/ as the browser sees it: the path that a reverse proxy strips, if any. */
export const apiBase = uiBase.endsWith(settings.ContentPath) ? uiBase.slice(0, -settings.ContentPath.length) : '';
