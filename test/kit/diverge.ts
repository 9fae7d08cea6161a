import { MemberClient, refusalOf } from '../oracle/client.ts';

/** Every member but one gets this key. */
export const DISPUTED_KEY = 'disputed';

/**
 * Makes the member at this URL lack a write that its peers have. Up to 3.6, only the member that is
 * asked checks the reads of a transaction, and refuses it.
 */
export async function loseWriteAt(clientUrl: string): Promise<void> {
  const key = Buffer.from(DISPUTED_KEY);
  const success = [
    { request_put: { key, value: key } },
    { request_range: { key, revision: '999999' } },
  ];
  const client = new MemberClient(clientUrl);
  const answer = await client
    .call('KV/Txn', { success })
    .then(() => 'ok', refusalOf)
    .finally(() => client.close());
  if (!answer.includes('future revision')) throw new Error(`the member answered: ${answer}`);
}
