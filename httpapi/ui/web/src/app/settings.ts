/** Agent settings, which the agent writes into index.html. */
interface Settings {
  ContentPath: string;
  Datacenter: string;
  Node: string;
  Domain: string;
  ACLs: boolean;
  DashboardURLTemplates: Record<string, string> | null;
}

const devServerSettings: Settings = {
  ContentPath: '/',
  Datacenter: 'dc1',
  Node: '',
  Domain: 'consul',
  ACLs: true,
  DashboardURLTemplates: null,
};
const content = document.querySelector<HTMLMetaElement>('meta[name=lictor-settings]')?.content;

export const settings = content ? (JSON.parse(content) as Settings) : devServerSettings;

/** The UI's path as the browser sees it, with a trailing slash. */
export const uiBase = settings.ContentPath;

/** The prefix of /v1/ as the browser sees it. */
export const apiBase = '';
