import type { SectionProps } from '../../app/sections';
import { ImportedServicePage } from './ImportedServicePage';
import { PeerList } from './PeerList';
import { PeerPage } from './PeerPage';

export default function Peers({ path: [name, tab, service] }: SectionProps) {
  if (!name) return <PeerList />;
  if (tab === 'imported-services' && service)
    return <ImportedServicePage key={`${name}/${service}`} peer={name} name={service} />;
  return <PeerPage key={name} name={name} tab={tab} />;
}
