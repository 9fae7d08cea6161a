import { utf8ToByteString } from '../../base/model/bytes.ts';
import { findNotServing, type MemberProbe, type NotServing } from '../../clusters/serving.ts';
import type { Context } from '../../config/context.ts';
import { CatchUpMeter } from '../../etcd/client/catch-up.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';

/** Applies `findNotServing` to the destination's endpoints, except the one that the promotion uses. */
export async function checkEndpoints(
  { config, logger }: Context,
  destination: EtcdClient,
  signal: AbortSignal,
): Promise<readonly NotServing[]> {
  using opened = new DisposableStack();
  const clients = config.destEndpoints
    .filter(endpoint => endpoint !== destination.endpoint)
    .map(endpoint => opened.use(destination.onNewConnection(endpoint)));
  const probes = clients.map(client => probeOf(client, config.checkpointPrefix));
  return await findNotServing(probes, { logger, signal });
}

function probeOf(client: EtcdClient, checkpointPrefix: string): MemberProbe {
  const { endpoint } = client;
  const meter = new CatchUpMeter();
  return {
    member: { name: endpoint, client_urls: [endpoint] },
    ping: () => client.memberList({ linearizable: false }),
    isUnconnected: true,
    read: () => readHeader(client, utf8ToByteString(checkpointPrefix)),
    progress: async () => {
      await meter.sampleAt(client);
      return meter.progress;
    },
  };
}
