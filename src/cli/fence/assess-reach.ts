import { SIDES, type Side } from '../../base/model/side.ts';
import type { Reach } from '../../base/net/reach.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { type ClusterReading, decideRoles, UNREAD } from '../../clusters/primary/roles.ts';

/* Decides what connections from an application's host say about its fence. Pure. */

export type PairReach = Readonly<Record<Side, ReadonlyMap<string, Reach>>>;

/** A fence resets connections, so a silent address shows that it is missing, although no write succeeds now. */
export function assessReach(found: PairReach): { readonly fenced?: Side; readonly text: string } {
  const having = (side: Side, ...results: Reach[]): string[] =>
    [...found[side]].flatMap(([endpoint, result]) => (results.includes(result) ? endpoint : []));
  const [kept, another] = SIDES.filter(side => having(side, 'open').length > 0);
  if (kept === undefined)
    return { text: 'This host reaches neither cluster. Check that the fence is the current one.' };
  if (another !== undefined) return { text: 'Not fenced: this host reaches both clusters.' };
  const fenced = otherSide(kept);
  const silent = having(fenced, 'silent');
  if (silent.length > 0)
    return {
      text: `Not confirmed: ${silent.join(', ')} did not answer. The fence of \`etcd-syncer fence\` would have refused the connection.`,
    };
  const [refused, open] = [having(fenced, 'refused'), having(kept, 'open')];
  return { fenced, text: `Fenced: ${refused.join(', ')}\nReachable: ${open.join(', ')}` };
}

/** True if the cluster that a fence leaves open is a standby, or has been promoted and has none yet. */
export function canTakeOver(side: Side, reading: ClusterReading): boolean {
  return decideRoles({ source: UNREAD, destination: UNREAD, [side]: reading }).kind !== 'unknown';
}
