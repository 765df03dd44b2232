import { href } from '../app/router';

/** Links to a node, or to one of its tabs. A long name is cut off instead of wrapped. */
export function NodeLink({ node, tab }: { node: string; tab?: string }) {
  return (
    <a class="node-name" title={node} href={tab ? href('nodes', node, tab) : href('nodes', node)}>
      {node}
    </a>
  );
}
