import { errorText, toSyncerError } from '../../base/errors/errors.ts';
import { type Context, contextOf } from '../../config/context.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import {
  OFFER_PATH,
  type Offer,
  type OperationName,
  requireOffered,
} from '../../server/operations/api.ts';
import { hashOptions } from '../../server/operations/options-hash.ts';
import type { Status } from '../../server/status/status.ts';
import { fetchStatus } from '../inspect/status.ts';
import { modeOf } from '../modes.ts';
import { configOf } from '../options/command-options.ts';
import { completeConfig } from '../options/load-config.ts';
import { useClusterNames } from '../terminal/cluster-names.ts';
import { stderrLogger } from '../terminal/command-io.ts';
import type { ActiveInstance } from './active-instance.ts';
import { givenOptions, openTarget, verifyTarget } from './target.ts';

/** The server to which a command posts its operation. */
export interface OperationServer extends AsyncDisposable {
  readonly client: RunningSyncer & Partial<Pick<ActiveInstance, 'findSuccessor'>>;
  /** Its status when it was found. */
  readonly status: Status;
  /** True if it runs in the command's process, so that the operation stops with the command. */
  readonly isInProcess: boolean;
  /** Opens a server in this process. Absent unless that can do the same as this service. */
  readonly openSubstitute?: () => Promise<OperationServer>;
}

/**
 * Returns the running service, or else a server in this process if the mode's operations work
 * without a service. Throws STATUS_UNREACHABLE if they do not.
 *
 * @param interrupted stops a server in this process. A service is not affected.
 */
export async function openOperationServer(
  flags: Record<string, unknown>,
  operation: OperationName,
  interrupted: AbortSignal = new AbortController().signal,
  mayUseService = true,
): Promise<OperationServer> {
  const config = await completeConfig(configOf(flags));
  const context = contextOf(config, stderrLogger(config));
  const given = givenOptions(flags);
  // A command for a running service needs no --mode, so without one the service decides.
  const isModeKnown = given.has('mode') || config.source !== 'raft';
  const namesPair = isModeKnown || given.has('destEndpoints');
  const mayRunHere = namesPair && modeOf(config).operatesWithoutService;
  await using stack = new AsyncDisposableStack();
  const running = stack.use(await openTarget(config, given, context.logger));
  const serve = (client: RunningSyncer, status: Status): OperationServer => {
    const owned = stack.move();
    const isInProcess = client !== running;
    return { client, status, isInProcess, [Symbol.asyncDispose]: () => owned.disposeAsync() };
  };

  let failure: unknown;
  try {
    if (!mayRunHere || (!isModeKnown && (await fetchStatus(running)).mode !== config.mode))
      return serve(running, await verifyTarget(running, config, given, context.logger));
    const status = mayUseService ? await findEquivalent(running, operation, context) : undefined;
    const openSubstitute = () => openOperationServer(flags, operation, interrupted, false);
    if (status !== undefined) return { ...serve(running, status), openSubstitute };
  } catch (error) {
    const isAbsent = toSyncerError(error).code === 'STATUS_UNREACHABLE';
    if (!(mayRunHere || (isModeKnown && isAbsent))) throw error;
    context.logger.debug({ reason: errorText(error) }, 'no service takes the operation');
    failure = error;
  }

  const { InProcessServer } = await import('./in-process.ts');
  const local = stack.use(
    new InProcessServer(context, await modeOf(config).loadService(), interrupted),
  );
  const { mode } = local.server;
  // The mode's refusal would mislead if the service that is down has another mode.
  if (failure && !isModeKnown && typeof mode.operations[operation] !== 'object') throw failure;
  requireOffered(mode.operations, operation);
  if (!mayRunHere) throw failure;
  await mode.openForCommand?.();
  return serve(local, await fetchStatus(local));
}

/**
 * A service whose primary was restored keeps exiting, and so does one without --after-promote after a
 * promotion. That is just when an operation is needed, so if the service is lost during `use`, a
 * server in this process repeats the work.
 */
export async function withFallback<T>(
  server: OperationServer,
  use: (server: OperationServer) => Promise<T>,
): Promise<T> {
  try {
    return await use(server);
  } catch (error) {
    if (!server.openSubstitute || toSyncerError(error).code !== 'STATUS_UNREACHABLE') throw error;
    await using substitute = await server.openSubstitute();
    return await use(substitute);
  }
}

/**
 * A command that can do the work itself has its own options, which may differ from the service's.
 * Returns the service's status only if it would do the same, and accepts this user as an operator.
 */
async function findEquivalent(
  running: RunningSyncer,
  operation: OperationName,
  { config }: Context,
): Promise<Status | undefined> {
  const status = await fetchStatus(running);
  // A service that cannot replicate exits, and is started again, so it would not last for the operation.
  if (status.phase === 'starting' || status.phase === 'stopped') return undefined;
  const request = { method: 'POST', path: OFFER_PATH, asOperator: true } as const;
  const { offered, options_hash } = (await running.call(request)) as Offer;
  if (!offered.includes(operation) || options_hash !== (await hashOptions(config)))
    return undefined;
  useClusterNames(status.overview);
  return status;
}
