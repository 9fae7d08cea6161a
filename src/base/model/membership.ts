import type { MembershipState } from './changes.ts';

export const NEW_MEMBERSHIP: MembershipState = {
  members: new Map(),
  removed: new Set(),
  clusterVersion: '',
};
