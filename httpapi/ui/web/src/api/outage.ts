import { signal } from '@preact/signals';

/** The selected datacenter has no leader. ClusterStatus sets it and shows the banner; pages then make stale reads. */
export const leaderless = signal(false);
