import type { ComponentChildren } from 'preact';
import { useEffect } from 'preact/hooks';

export interface Link {
  title: string;
  href: string;
}

interface PageProps {
  title: string;
  subtitle?: ComponentChildren;
  breadcrumbs?: Link[];
  actions?: ComponentChildren;
  children?: ComponentChildren;
}

export function Page({ title, subtitle, breadcrumbs, actions, children }: PageProps) {
  useEffect(() => {
    document.title = `${title} – Lictor`;
  }, [title]);
  return (
    <div class="stack">
      <div class="page-header">
        <div>
          {breadcrumbs && (
            <nav class="breadcrumbs" aria-label="Breadcrumb">
              {breadcrumbs.map((link) => (
                <a key={link.href} href={link.href}>
                  {link.title}
                </a>
              ))}
            </nav>
          )}
          <h1>{title}</h1>
          {subtitle && <div class="row muted">{subtitle}</div>}
        </div>
        <div class="row">{actions}</div>
      </div>
      {children}
    </div>
  );
}

export function Tabs({ tabs }: { tabs: (Link & { current: boolean })[] }) {
  return (
    <nav class="tabs" aria-label="Tabs">
      {tabs.map((tab) => (
        <a key={tab.href} href={tab.href} aria-current={tab.current ? 'page' : undefined}>
          {tab.title}
        </a>
      ))}
    </nav>
  );
}

export function Card({ title, actions, children }: { title?: string; actions?: ComponentChildren; children: ComponentChildren }) {
  return (
    <section class="card stack" aria-label={title}>
      {title && (
        <div class="row spread">
          <h2>{title}</h2>
          {actions}
        </div>
      )}
      {children}
    </section>
  );
}

/** A list of labelled values. Empty ones are left out. */
export function Facts({ facts }: { facts: [string, ComponentChildren][] }) {
  return (
    <dl class="facts">
      {facts.map(
        ([label, value]) =>
          (value || value === 0) && (
            <div key={label}>
              <dt>{label}</dt>
              <dd>{value}</dd>
            </div>
          ),
      )}
    </dl>
  );
}
