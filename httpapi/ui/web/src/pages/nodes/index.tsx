import type { SectionProps } from '../../app/sections';
import { NodeList } from './NodeList';
import { NodePage } from './NodePage';

export default function Nodes({ path: [name, tab] }: SectionProps) {
  return name ? <NodePage key={name} name={name} tab={tab} /> : <NodeList />;
}
