import { errorText } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import type { Checkpoint } from '../../checkpoint/types.ts';
import { type DifferingMember, findBehind } from '../../clusters/differing-members.ts';
import type { Context } from '../../config/context.ts';
import { urlOf } from '../../etcd/client/endpoint-url.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId } from '../../etcd/client/int64.ts';

/**
 * Returns the members that have lost writes, each with its entries in --dest-endpoints. Never rejects.
 *
 * @param checkpoint adds the members that it names, which may be down or have the right revision
 */
export async function findDifferingEndpoints(
  { config, logger }: Context,
  destination: EtcdClient,
  signal: AbortSignal,
  checkpoint?: Checkpoint,
): Promise<readonly DifferingMember[]> {
  using opened = new DisposableStack();
  const clients = config.destEndpoints.map(url => opened.use(destination.onNewConnection(url)));
  const ids = new Map<EtcdClient, string>();
  const readRevision = async (client: EtcdClient): Promise<number> => {
    const header = await readHeader(client, utf8ToByteString(config.checkpointPrefix));
    ids.set(client, header.memberId.toString(16));
    return header.revision;
  };
  const behind = await findBehind(clients, readRevision, signal);
  const known = Object.values<readonly string[]>({ ...checkpoint?.differingMembers }).flat();
  const differing = new Set([...behind.flatMap(client => ids.get(client) ?? []), ...known]);
  if (differing.size === 0) return [];
  const { members = [] } = await destination.memberList({ linearizable: false }).catch(error => {
    logger.info({ reason: errorText(error) }, "could not read the names of the standby's members");
    return { members: undefined };
  });
  return [...differing].map(id => {
    const { name, clientURLs } = members.find(({ ID }) => toId(ID).toString(16) === id) ?? {};
    const leadsToIt = (client: EtcdClient): boolean =>
      ids.has(client) ? ids.get(client) === id : !!clientURLs?.includes(urlOf(client.endpoint));
    return {
      id,
      name: name || id,
      client_urls: clients.filter(leadsToIt).map(({ endpoint }) => endpoint),
    };
  });
}
