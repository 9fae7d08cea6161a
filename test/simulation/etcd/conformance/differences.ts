import type { Fields } from '../../../oracle/client.ts';
import type { Exchange } from './session.ts';

/* Where other minor versions differ from the model, which follows 3.6. */

/** Returns the part of the response that must still be the same, or undefined for all of it. */
type Difference = (exchange: Exchange) => unknown;

const FAILED_CHECK = /lease not found|key not found|future revision|has been compacted/;

/** Each version checks the operations of a transaction in another order. */
const firstFailedCheck: Difference = ({ method, response }) =>
  method === 'KV/Txn' && FAILED_CHECK.test(String((response as Fields).details))
    ? 'refused'
    : undefined;

const acceptsInvalidSortOrder: Difference = ({ method, request }) =>
  method === 'KV/Range' && Number((request as Fields).sort_order) > 2 ? 'any' : undefined;

const omitsLeasesWithKeysOnly: Difference = ({ method, request, response }) => {
  if (method !== 'KV/Range' || !(request as Fields).keys_only) return undefined;
  const { kvs, ...rest } = response as { kvs?: Fields[] };
  return { ...rest, kvs: kvs?.map(({ lease, ...kv }) => kv) };
};

/** Its protobuf library varies the spaces in a message's text on purpose. */
const spacesAlarmsDifferently: Difference = ({ method, response }) =>
  method === 'Maintenance/Status'
    ? (response as string[]).map(text => text.trim().split(/\s+/))
    : undefined;

const DIFFERENCES: Readonly<Record<string, readonly Difference[]>> = {
  '3.5': [firstFailedCheck, acceptsInvalidSortOrder],
  '3.7': [firstFailedCheck, omitsLeasesWithKeysOnly, spacesAlarmsDifferently],
};

/** Returns the part of an exchange in which the model and a minor version must agree. */
export function comparableIn(version: string, exchange: Exchange): Exchange {
  for (const difference of DIFFERENCES[version] ?? []) {
    const response = difference(exchange);
    if (response !== undefined) return { ...exchange, response };
  }
  return exchange;
}
