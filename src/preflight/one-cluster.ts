import { type Finding, failed } from '../base/errors/finding.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import type { Side } from '../config/load.ts';
import { openSourceClient } from '../config/source-client.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { toId } from '../etcd/client/int64.ts';
import type { SourcePreflightOptions } from './options.ts';

const DEADLINE_MS = 3_000;
const CHECKS = { source: 'source endpoints', dest: 'destination endpoints' } as const;

/**
 * Finds an endpoint of another cluster among a side's endpoints. A client would only get to it when
 * the others fail. Endpoints that do not respond are left to other checks.
 */
export async function checkOneCluster(
  side: Side,
  context: SourcePreflightOptions,
): Promise<readonly Finding[]> {
  const endpoints = context.config[`${side}Endpoints`];
  if (endpoints.length < 2) return [];
  const open = side === 'source' ? openSourceClient : openDestinationClient;
  const clients = await Promise.all(
    endpoints.map(url => open(context, { endpoints: [url], deadlineMs: DEADLINE_MS })),
  );
  const results = await Promise.allSettled(
    clients.map(client => orAborted(identify(client), context.signal)),
  );
  for (const client of clients) client.close();
  // A proxy may leave the ID out.
  const [first, ...others] = results
    .flatMap(result => (result.status === 'fulfilled' ? result.value : []))
    .filter(({ id }) => id !== 0n);
  const other = others.find(({ id }) => id !== first?.id);
  if (other === undefined) return [];
  const text = `${first?.url} and ${other.url} belong to different clusters: remove the wrong one from --${side}-endpoints`;
  return [failed(CHECKS[side], 'CONFIG_INVALID', text)];
}

export function isAboutMixedEndpoints({ check, code }: Finding): boolean {
  return code === 'CONFIG_INVALID' && (check === CHECKS.source || check === CHECKS.dest);
}

async function identify(client: EtcdClient): Promise<{ url: string; id: bigint }> {
  const { header } = await client.memberList({ linearizable: false });
  return { url: client.endpoint, id: toId(header?.cluster_id) };
}
