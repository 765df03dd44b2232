import { route } from '../../app/router';
import { settings } from '../../app/settings';

/** Links to ui_config.dashboard_url_templates.service. Unknown placeholders become empty. */
export function DashboardLink({ service }: { service: string }) {
  const template = settings.DashboardURLTemplates?.service;
  if (!template || !/^https?:\/\//i.test(template)) return null;
  const values = new Map([
    ['Service.Name', service],
    ['Service.Namespace', 'default'],
    ['Service.Partition', 'default'],
    ['Datacenter', route.value.dc],
  ]);
  const url = template.replace(/{{(.*?)}}/g, (_, name: string) => encodeURIComponent(values.get(name.trim()) ?? ''));
  return (
    <a class="button" href={url} target="_blank" rel="noopener noreferrer">
      Open dashboard
    </a>
  );
}
