import { createServer, type Server } from 'node:net';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { errorText, systemCode } from '../../../base/errors/errors.ts';
import { type Finding, ok, unknown, warning } from '../../../base/errors/finding.ts';
import { Condition } from '../../../base/util/condition.ts';

/** The name of the check, and the code to report when nobody dials. */
const OF_SOURCE = { check: 'source reaches us', code: 'PEER_NOT_DIALED' } as const;
/** Members dial a learner that does not answer ten times a second; the prober every five. */
const WAIT_MS = 5_000;

/**
 * Checks that members of the source, or of a standby that we lead, reach our peer port: opens it for a moment and notes
 * who dials. Each connection is closed at once, so to a member the peer is down, as it was before.
 */
export async function lookAtInbound(
  listenUrls: readonly string[],
  advertised: string,
  hasSeat: boolean,
  signal: AbortSignal,
  { check, code }: { readonly check: string; readonly code: ErrorCode } = OF_SOURCE,
): Promise<Finding> {
  if (!hasSeat) {
    return unknown(check, `members dial ${advertised} only when the seat is there`);
  }
  const addresses = new Set<string>();
  const dialed = new Condition();
  const onDialed = (address: string): void => {
    addresses.add(address);
    dialed.notify();
  };
  const servers: Server[] = [];
  try {
    for (const url of listenUrls) servers.push(await listen(new URL(url), onDialed));
    await dialed.until(() => addresses.size > 0, { signal, timeoutMs: WAIT_MS });
  } catch (error) {
    if (systemCode(error) !== 'EADDRINUSE') throw error;
    const text = `the peer port is in use, as it is while \`run\` runs: look at the streams in \`status\` (${errorText(error)})`;
    return unknown(check, text);
  } finally {
    for (const server of servers) server.close();
  }
  if (addresses.size === 0) {
    return warning(check, code, `nobody dialed ${advertised} within ${WAIT_MS / 1_000} s`);
  }
  return ok(check, `${[...addresses].join(', ')} dialed ${advertised}`);
}

async function listen(url: URL, onDialed: (address: string) => void): Promise<Server> {
  const server = createServer(socket => {
    if (socket.remoteAddress !== undefined) onDialed(socket.remoteAddress);
    socket.destroy();
  });
  const port = Number(url.port || (url.protocol === 'https:' ? 443 : 80));
  await new Promise<void>((resolve, reject) => {
    server.once('error', reject);
    server.listen(port, url.hostname.replace(/^\[|\]$/g, ''), resolve);
  });
  return server;
}
