import type { SectionProps } from '../../app/sections';
import { InstancePage } from './InstancePage';
import { ServiceList } from './ServiceList';
import { ServicePage } from './ServicePage';

export default function Services({ path: [name, tab, node, id, instanceTab] }: SectionProps) {
  if (!name) return <ServiceList />;
  if (tab === 'instances' && node && id)
    return <InstancePage key={`${name}/${node}/${id}`} name={name} node={node} id={id} tab={instanceTab} />;
  return <ServicePage key={name} name={name} tab={tab} />;
}
