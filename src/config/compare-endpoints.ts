import { orAborted } from '../base/util/or-aborted.ts';
import { toId } from '../etcd/client/int64.ts';
import type { Context } from './context.ts';
import { openDestinationClient } from './destination-client.ts';
import { configuredSide, type Side } from './load.ts';
import { openSourceClient } from './source-client.ts';

const DEADLINE_MS = 3_000;

export interface EndpointComparison {
  /** Names two endpoints that belong to different clusters, if there are any. */
  readonly mismatch?: string;
  /** False if an endpoint did not respond, and so could still belong to another cluster. */
  readonly isComplete: boolean;
}

/**
 * Finds an endpoint of another cluster among a side's endpoints. A client would only get to it when
 * the others fail.
 */
export async function compareEndpoints(
  side: Side,
  context: Context,
  signal: AbortSignal,
): Promise<EndpointComparison> {
  const endpoints = context.config[`${side}Endpoints`];
  if (endpoints.length < 2) return { isComplete: true };
  const open = side === 'source' ? openSourceClient : openDestinationClient;
  const results = await Promise.allSettled(
    endpoints.map(async url => {
      using client = await open(context, { endpoints: [url], deadlineMs: DEADLINE_MS });
      const { header } = await orAborted(client.memberList({ linearizable: false }), signal);
      return { url, id: toId(header?.cluster_id) };
    }),
  );
  const responses = results.flatMap(result => (result.status === 'fulfilled' ? result.value : []));
  const isComplete = responses.length === endpoints.length;
  // A proxy may leave the ID out.
  const [first, ...others] = responses.filter(({ id }) => id !== 0n);
  const other = others.find(({ id }) => id !== first?.id);
  if (other === undefined) return { isComplete };
  const flag = `--${configuredSide(side, context.config)}-endpoints`;
  const mismatch = `${first?.url} and ${other.url} belong to different clusters: remove the wrong one from ${flag}`;
  return { mismatch, isComplete };
}
