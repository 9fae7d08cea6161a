import { clientFlags, type Identity, tlsFlags } from '../../kit/etcd-pki.ts';

type Use = 'source' | 'dest' | 'peer';

/** etcd-syncer's flags for presenting a host's certificate. There are none without TLS. */
export function certificateFlags(identity: Identity | undefined, uses: readonly Use[]): string[] {
  if (identity === undefined) return [];
  return uses.flatMap(use => (use === 'peer' ? tlsFlags : clientFlags)(`${use}-`, identity));
}
