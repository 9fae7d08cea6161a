import type { ByteString } from '../../../src/base/model/bytes.ts';
import type { MemoryState } from '../../apply/memory-state.ts';

export function put(
  state: MemoryState,
  key: string,
  value = 'v',
  modRevision = 2,
  lease = 0n,
): void {
  const record = { createRevision: 2, modRevision, version: 1, lease, value: Buffer.from(value) };
  state.advance([{ kind: 'put', key: key as ByteString, record, previousLease: 0n }]);
}
