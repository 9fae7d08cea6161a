import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { removeOnExit } from './at-end.ts';

/**
 * Below the system's ephemeral port range. Any client could take an ephemeral port while a test
 * server restarts.
 */
const FIRST = 12_000;
const COUNT = 18_000;

/** Start at a random offset, so that concurrent test processes rarely collide. */
let next = Math.floor(Math.random() * COUNT);

/**
 * Returns an unused loopback port. This process does not return it again until it has cycled
 * through the range.
 */
export async function freePort(): Promise<number> {
  for (let tried = 0; tried < COUNT; tried += 1) {
    const port = FIRST + (next % COUNT);
    next += 1;
    if (claim(port) && (await isFree(port))) return port;
  }
  throw new Error('no port is free');
}

/** Returns the first of `count` consecutive unused ports. */
export async function freePortRange(count: number): Promise<number> {
  let [first, length] = [0, 0];
  while (length < count) {
    const port = await freePort();
    [first, length] = port === first + length ? [first, length + 1] : [port, 1];
  }
  return first;
}

/**
 * Holds one file per allocated port, with the owner's PID, because seconds can pass before a server
 * listens on the port. It ignores TMPDIR, which differs between test runs on the same host.
 */
const CLAIMS = `/tmp/etcd-syncer-ports-${process.getuid?.()}`;

/**
 * Returns a launcher for a command that briefly binds the program's default ports. It waits until no
 * other test's does. Commands that are meant to run together can share their turn.
 */
export function inTurnForDefaultPorts(turn: 'exclusive' | 'shared' = 'exclusive'): string[] {
  return ['flock', '--no-fork', `--${turn}`, `${CLAIMS}.lock`];
}

function claim(port: number): boolean {
  const file = join(CLAIMS, String(port));
  mkdirSync(CLAIMS, { recursive: true });
  try {
    writeFileSync(file, String(process.pid), { flag: 'wx' });
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
    removeIfStale(file);
    return false;
  }
  removeOnExit(file);
  return true;
}

/** A killed process leaves its claims behind. Removing one frees the port for later callers. */
function removeIfStale(file: string): void {
  try {
    process.kill(Number(readFileSync(file, 'utf8')), 0);
  } catch {
    rmSync(file, { force: true });
  }
}

function isFree(port: number): Promise<boolean> {
  return new Promise(resolve => {
    const server = createServer();
    server.once('error', () => resolve(false));
    server.listen(port, '127.0.0.1', () => server.close(() => resolve(true)));
  });
}
