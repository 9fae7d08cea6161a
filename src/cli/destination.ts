import { errorText } from '../base/errors/errors.ts';
import type { Context } from '../config/context.ts';
import { openDestinationClient } from '../config/destination-client.ts';
import { requireEndpoints } from '../config/required.ts';
import { type DestinationAccess, openStandbyClient } from '../replica/standby-client.ts';

/** Connects to the destination's client API, in either mode. */
export async function openDestination(context: Context): Promise<DestinationAccess> {
  const { config } = context;
  if (config.mode === 'replica' && config.destEndpoints.length === 0)
    return await openStandbyClient(context);
  requireEndpoints('dest', config);
  // An adopted standby has the source's users in place of --dest-user.
  if (config.managesStandby && (config.sourceUser ?? config.sourceCacert) !== undefined) {
    try {
      return await openStandbyClient(context);
    } catch (error) {
      context.logger.debug({ reason: errorText(error) }, 'falling back to the --dest-* options');
    }
  }
  const client = await openDestinationClient(context);
  return { client, [Symbol.dispose]: () => client.close() };
}
