import { orAborted } from '../base/util/or-aborted.ts';
import { toId } from '../etcd/client/int64.ts';
import type { Context } from './context.ts';
import { openDestinationClient } from './destination-client.ts';
import { configuredSide, type Side } from './load.ts';
import type { Config } from './options.ts';
import { openSourceClient } from './source-client.ts';

/*
 * Finds an endpoint of another cluster among a side's endpoints. A client would only get to it when
 * the others fail.
 */

const DEADLINE_MS = 3_000;

/** Asks every endpoint, and returns `describeMismatch` for those that respond. */
export async function compareEndpoints(
  side: Side,
  context: Context,
  signal: AbortSignal,
): Promise<string | undefined> {
  const endpoints = context.config[`${side}Endpoints`];
  if (endpoints.length < 2) return undefined;
  const ids = new Map<string, bigint>();
  await Promise.allSettled(
    endpoints.map(async url => ids.set(url, await clusterIdAt(url, side, context, signal))),
  );
  return describeMismatch(side, context.config, ids);
}

/** Returns 0 for a proxy that leaves the ID out. */
export async function clusterIdAt(
  url: string,
  side: Side,
  context: Context,
  signal: AbortSignal,
): Promise<bigint> {
  const open = side === 'source' ? openSourceClient : openDestinationClient;
  using client = await open(context, { endpoints: [url], deadlineMs: DEADLINE_MS });
  const { header } = await orAborted(client.memberList({ linearizable: false }), signal);
  return toId(header?.cluster_id);
}

/** Names two of a side's endpoints that have different cluster IDs, if there are any. */
export function describeMismatch(
  side: Side,
  config: Config,
  ids: ReadonlyMap<string, bigint>,
  foreign?: ReadonlySet<string>,
): string | undefined {
  const [first = '', ...others] = config[`${side}Endpoints`].filter(url => ids.get(url));
  const other = others.find(url => ids.get(url) !== ids.get(first));
  if (other === undefined) return undefined;
  const flag = `--${configuredSide(side, config)}-endpoints`;
  const wrong = [first, other].find(url => foreign?.has(url)) ?? 'the wrong one';
  return `the endpoints ${first} and ${other} belong to different clusters: remove ${wrong} from ${flag}`;
}
