import { destinationCluster } from '../../clusters/cluster.ts';
import type { Context } from '../../config/context.ts';
import { requireEndpoints } from '../../config/required.ts';
import { type DestinationAccess, openStandby } from '../../replica/membership/standby-client.ts';

/** Connects to the destination's client API, in either mode. */
export async function openDestination(context: Context): Promise<DestinationAccess> {
  const { config } = context;
  if (config.mode === 'replica') return await openStandby(context);
  requireEndpoints('dest', config);
  const client = await destinationCluster(context).connect();
  return { client, [Symbol.dispose]: () => client.close() };
}
