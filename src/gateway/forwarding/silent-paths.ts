import { fstatSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import type { Socket } from 'node:net';
import { systemCode } from '../../base/errors/errors.ts';

/*
 * A client that is connected directly notices a dead path because its packets are not acknowledged.
 * The gateway acknowledges them, so it must notice in the client's place. TCP keepalive covers only idle
 * connections, and Node.js cannot set TCP_USER_TIMEOUT, so this asks Linux for its sockets' state.
 */

/** A slow member is never blamed: its kernel acknowledges, or announces that its buffer is full. */
const MAX_RETRANSMISSIONS = 3;
const TABLES = ['/proc/self/net/tcp', '/proc/self/net/tcp6'];

/** What has become of the bytes that were written to a socket. */
export type Delivery = 'acknowledged' | 'in flight' | 'lost';

/** Returns a function that looks up a socket. Without /proc, everything counts as acknowledged. */
export async function readDeliveries(): Promise<(socket: Socket) => Delivery> {
  const tables = await Promise.all(TABLES.map(readTable));
  const pending = parseDeliveries(tables.join('\n'));
  return socket => {
    const fd = (socket as Socket & { _handle?: { fd: number } })._handle?.fd ?? -1;
    return (fd >= 0 && pending.get(fstatSync(fd).ino)) || 'acknowledged';
  };
}

/** Returns the sockets that have unacknowledged bytes, by inode. */
export function parseDeliveries(table: string): ReadonlyMap<number, Delivery> {
  // sl local remote state tx_queue:rx_queue timer:when retransmits uid probes inode
  const row = /^ *\d+: \S+ \S+ \S+ (?!0+:)\w+:\w+ \S+ (\w+) +\d+ +\d+ (\d+)/gm;
  return new Map(
    [...table.matchAll(row)].map(([, retransmits = '', inode]) => [
      Number(inode),
      Number.parseInt(retransmits, 16) >= MAX_RETRANSMISSIONS ? 'lost' : 'in flight',
    ]),
  );
}

async function readTable(path: string): Promise<string> {
  try {
    return await readFile(path, 'latin1');
  } catch (error) {
    if (systemCode(error) === 'ENOENT') return '';
    throw error;
  }
}
