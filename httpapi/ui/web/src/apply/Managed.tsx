import type { ComponentChildren } from 'preact';
import { route } from '../app/router';
import { count } from '../components/format';
import { useManagers, type Manager, type Subject } from './inventories';

interface Props {
  subject: Subject;
  /** What else the change means for a managed object. */
  children?: ComponentChildren;
}

function nameOf(subject: Subject, listed: number) {
  if ('key' in subject) return 'this key';
  if ('policy' in subject) return 'this policy';
  if ('entry' in subject) return `the config entry ${subject.entry}`;
  return `${listed.toLocaleString()} of these keys`;
}

/** Warns that `lictor apply` manages the subject, or uses it as an inventory. */
export function ManagerNotices({ managers, subject, children }: Props & { managers: Manager[] }) {
  return (
    <>
      {managers.map(({ dc, key, name, listed, isSubject, Keys, Policies, Config }) => (
        <div key={`${dc}/${name}`} class="notice warning" role="note" aria-label={`Inventory ${name}`}>
          {listed > 0 && (
            <>
              <p>
                <code>lictor apply</code> manages {nameOf(subject, listed)} with the inventory <code>{key}</code>
                {dc !== route.value.dc && ` in ${dc}`}. Its next run overwrites a change made here, so change its files instead.
              </p>
              {children}
            </>
          )}
          {isSubject && (
            <p>
              <code>{key}</code> is the inventory of <code>lictor apply -prune={name}</code>, and lists{' '}
              {count(Keys?.length ?? 0, 'key')}, {count(Policies?.length ?? 0, 'policy', 'policies')} and{' '}
              {count(Config?.length ?? 0, 'config entry', 'config entries')}. A run deletes each listed object that has no file,
              so changing this key changes what is deleted.
            </p>
          )}
        </div>
      ))}
    </>
  );
}

/** Like ManagerNotices, but it reads the inventories. */
export function Managed(props: Props) {
  return <ManagerNotices {...props} managers={useManagers(props.subject)} />;
}
