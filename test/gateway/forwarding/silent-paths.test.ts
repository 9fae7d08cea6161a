import { expect, test } from 'vitest';
import { parseDeliveries } from '../../../src/gateway/forwarding/silent-paths.ts';

function row(inode: number, queued: string, retransmits: string, probes = 0): string {
  return `   7: 0100007F:9C40 0100007F:094B 01 ${queued}:00000000 01:00000014 ${retransmits}     0        ${probes} ${inode} 2 0000000000000000 20 4 30 10 -1`;
}

test('only repeated retransmissions count as a dead path', () => {
  const table = [
    '  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode',
    row(11, '00000000', '00000000'),
    row(12, '00000020', '00000002'),
    row(13, '00000020', '0000000A'),
    // The member's buffer is full, so the kernel sends window probes.
    row(14, '00100000', '00000000', 9),
  ];
  expect(Object.fromEntries(parseDeliveries(table.join('\n')))).toEqual({
    12: 'in flight',
    13: 'lost',
    14: 'in flight',
  });
});
