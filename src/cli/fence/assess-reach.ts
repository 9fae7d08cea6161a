import { SIDES, type Side } from '../../base/model/side.ts';
import type { Reach } from '../../base/net/reach.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import { type ClusterReading, decideRoles, UNREAD } from '../../clusters/primary/roles.ts';

/* Decides what connections from an application's host say about its fence. Pure. */

/** `fenced` is a refusal that is known to come from the fence. `refused` is any other. */
export type FenceReach = Reach | 'fenced';
export type PairReach = Readonly<Record<Side, ReadonlyMap<string, FenceReach>>>;

/** Why `fence --test` does not pass. Each needs a row in test/invariants/checks.ts. */
export type FenceProblem =
  'both reachable' | 'neither reachable' | 'no answer' | 'closed port' | 'wrong cluster';

export type FenceResult = { readonly text: string } & (
  | { readonly fenced: Side; readonly problem?: never }
  | { readonly fenced?: never; readonly problem: FenceProblem }
);

/** An address that is silent or closed takes no writes now, but will once its member returns. */
export function assessReach(found: PairReach): FenceResult {
  const having = (side: Side, ...results: FenceReach[]): string[] =>
    [...found[side]].flatMap(([endpoint, result]) => (results.includes(result) ? endpoint : []));
  const [kept, another] = SIDES.filter(side => having(side, 'open').length > 0);
  if (kept === undefined)
    return {
      problem: 'neither reachable',
      text: 'This host reaches neither cluster. Check that the fence is the current one.',
    };
  if (another !== undefined)
    return { problem: 'both reachable', text: 'Not fenced: this host reaches both clusters.' };
  const fenced = otherSide(kept);
  const silent = having(fenced, 'silent');
  if (silent.length > 0)
    return {
      problem: 'no answer',
      text: `Not confirmed: ${silent.join(', ')} did not answer. The fence of \`etcd-syncer fence\` would have refused the connection.`,
    };
  const refused = having(fenced, 'refused');
  if (refused.length > 0)
    return {
      problem: 'closed port',
      text: `Not confirmed: ${refused.join(', ')} refused the connection, but as a stopped etcd does, not as the fence does. Load the rules that \`etcd-syncer fence\` prints now, and test again.`,
    };
  const [blocked, open] = [having(fenced, 'fenced'), having(kept, 'open')];
  return { fenced, text: `Fenced: ${blocked.join(', ')}\nReachable: ${open.join(', ')}` };
}

/** For a fence that works, but leaves open a cluster that cannot take over. */
export function asWrongCluster({ text }: FenceResult): FenceResult {
  return {
    problem: 'wrong cluster',
    text: `${text}\nNot confirmed: the reachable cluster is not a standby, nor newly promoted, so this fence may be from an earlier failover.`,
  };
}

/** True if the cluster that a fence leaves open is a standby, or has been promoted and has none yet. */
export function canTakeOver(side: Side, reading: ClusterReading): boolean {
  return decideRoles({ source: UNREAD, destination: UNREAD, [side]: reading }).kind !== 'unknown';
}
