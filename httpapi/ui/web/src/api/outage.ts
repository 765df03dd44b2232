import { signal } from '@preact/signals';

/** The selected datacenter has no leader. ClusterStatus sets it and shows the banner; pages then make stale reads. */
export const leaderless = signal(false);

/** Returns the path of a query that only a leader answers, or null in an outage, when it would hold a connection in vain. */
export const ifLeader = (path: string) => (leaderless.value ? null : path);
