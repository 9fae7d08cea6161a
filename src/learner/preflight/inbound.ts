import { createServer, type Server } from 'node:net';
import type { CheckName } from '../../base/errors/check-name.ts';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, systemCode } from '../../base/errors/errors.ts';
import { type Finding, ok, skipped, unknown, warning } from '../../base/errors/finding.ts';
import { remoteAddressOf } from '../../base/net/addresses.ts';
import { listenOnUrl } from '../../base/net/listen.ts';
import { Condition } from '../../base/util/condition.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { isLocked } from '../../storage/log/lock.ts';

/** The default check name, and the code to report if no member connects. */
const SOURCE_CHECK = { check: 'source reaches us', code: 'PEER_NOT_DIALED' } as const;
/**
 * Members redial an unreachable learner ten times a second, and their prober does so every five
 * seconds.
 */
const WAIT_MS = 5_000;

/**
 * Checks that members of the source, or of the standby in replica mode, can reach the peer port.
 * Listens briefly and records the addresses that connect. Each connection is closed immediately, so
 * the members still see the peer as down.
 */
export async function checkInbound(
  dataDir: DataDir,
  listenUrls: readonly string[],
  advertised: string,
  isMember: boolean,
  signal: AbortSignal,
  { check, code }: { readonly check: CheckName; readonly code: ErrorCode } = SOURCE_CHECK,
): Promise<Finding> {
  if (!isMember) {
    return skipped(check, `members will only connect to ${advertised} once the learner is added`);
  }
  // A service that is still starting would exit if it found its port taken.
  if (await isLocked(dataDir.root.path))
    return skipped(check, '`run` is running: check the streams in `status` instead');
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
    const text = `the peer port is in use, but not by a service with this --data-dir: ${errorText(error)}`;
    return unknown(check, text);
  } finally {
    for (const server of servers) server.close();
  }
  if (addresses.size === 0) {
    return warning(check, code, `no member connected to ${advertised} within ${WAIT_MS / 1_000} s`);
  }
  return ok(check, `${[...addresses].join(', ')} connected to ${advertised}`);
}

async function listen(url: URL, onDialed: (address: string) => void): Promise<Server> {
  const server = createServer(socket => {
    const address = remoteAddressOf(socket);
    if (address !== undefined) onDialed(address);
    socket.destroy();
  });
  await listenOnUrl(server, url);
  return server;
}
