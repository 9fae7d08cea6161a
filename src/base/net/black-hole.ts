import { connect } from 'node:net';
import { SyncerError } from '../errors/errors.ts';
import { withTimeout } from '../util/pause.ts';
import { lookup } from './lookup.ts';

/*
 * Detects an MTU black hole: a network path that drops full-sized packets without telling the
 * sender. Connecting and small messages work there, and anything larger hangs.
 */

/** Fills a packet even on a network with jumbo frames. */
export const LARGE_BYTES = 10_000;
const TIMEOUT_MS = 4_000;
/** A large exchange with TLS takes a few times as many round trips as a small one. */
const MAX_SLOWDOWN = 10;

/** How to test the path to one server. Neither exchange changes the server's data. */
export interface PathProbe {
  /** Names the server in messages. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** A few bytes that the server answers, or rejects if it expects TLS. */
  readonly smallRequest: string;
  /** Makes the server echo LARGE_BYTES on a new connection. Must reject once `signal` is aborted. */
  readonly echoLarge: (signal: AbortSignal) => Promise<void>;
}

/** `unknown` means that the server is unreachable, or fails for another reason. */
export type PathState = 'clear' | 'black hole' | 'unknown';

/**
 * A path is a black hole if a large exchange hangs both before and after a small one that works. A
 * brief outage does not look like that. Never rejects.
 */
export async function probePath(probe: PathProbe, signal: AbortSignal): Promise<PathState> {
  const first = await tryLarge(probe, TIMEOUT_MS, signal);
  if (first !== 'black hole') return first;
  const startMs = performance.now();
  if (!(await answersSmall(probe, withTimeout(signal, TIMEOUT_MS)))) return 'unknown';
  const timeoutMs = Math.max(TIMEOUT_MS, MAX_SLOWDOWN * (performance.now() - startMs));
  return await tryLarge(probe, Math.ceil(timeoutMs), signal);
}

/** Probes the paths in parallel. `error` names the servers behind a black hole, if there are any. */
export async function probePaths(
  probes: readonly PathProbe[],
  signal: AbortSignal,
): Promise<{ readonly clear: number; readonly error: SyncerError | undefined }> {
  const distinct = [...new Map(probes.map(probe => [probe.name, probe])).values()];
  const states = await Promise.all(distinct.map(probe => probePath(probe, signal)));
  const names = distinct.filter((_, i) => states[i] === 'black hole').map(({ name }) => name);
  const text = `small messages to and from ${names.join(', ')} get through, but large ones hang: the network drops full-sized packets; lower the MTU, or clamp the TCP MSS`;
  return {
    clear: states.filter(state => state === 'clear').length,
    error: names.length === 0 ? undefined : new SyncerError('MTU_BLACK_HOLE', text),
  };
}

async function tryLarge(
  { echoLarge }: PathProbe,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<PathState> {
  const deadline = withTimeout(signal, timeoutMs);
  try {
    await echoLarge(deadline);
    return 'clear';
  } catch {
    // Other checks report why a server cannot be used.
    return deadline.aborted && !signal.aborted ? 'black hole' : 'unknown';
  }
}

/** Never uses TLS, because the certificates in a handshake are already large enough to hang. */
function answersSmall(
  { host, port, smallRequest }: PathProbe,
  signal: AbortSignal,
): Promise<boolean> {
  return new Promise(resolve => {
    const socket = connect({ host, port, lookup, signal });
    let isConnected = false;
    socket.once('connect', () => {
      isConnected = true;
      socket.write(smallRequest);
    });
    socket.once('data', () => socket.destroy());
    // An error is always followed by `close`. A reset by the server counts as an answer.
    socket.on('error', () => undefined);
    socket.once('close', () => resolve(isConnected && !signal.aborted));
  });
}
