import { restoreOwnership } from '../../base/util/files.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import type { AdminRequest, RunningSyncer } from '../../server/admin-client.ts';
import type { Mode, ModeContext } from '../../server/mode.ts';
import { Server } from '../../server/server.ts';

/**
 * The server in a command's own process, behind the client interface of a running one. It runs only
 * operations, so it opens no port, takes no lock and does not replicate.
 */
export class InProcessServer implements RunningSyncer, AsyncDisposable {
  readonly url = 'this process';
  readonly server: Server;
  readonly #dataDir: string;
  readonly #interrupted: AbortSignal;

  /** @param interrupted stops the operations, and fails the calls with its reason */
  constructor(
    context: Context,
    createMode: (context: ModeContext) => Mode,
    interrupted: AbortSignal,
  ) {
    limitHeapGrowth();
    this.server = new Server(context, createMode, 'command');
    this.#dataDir = context.config.dataDir.path;
    this.#interrupted = interrupted;
    interrupted.addEventListener('abort', () => this.server.stop());
  }

  /** Both bodies pass through JSON, as they would on their way to and from a service. */
  async call({ path, body = {} }: AdminRequest): Promise<unknown> {
    this.#interrupted.throwIfAborted();
    return asJson(await orAborted(this.server.respond(path, asJson(body)), this.#interrupted));
  }

  [Symbol.dispose](): void {
    this.server.stop();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.server.close();
    // The service may run as another user, who must be able to read what root has saved.
    await restoreOwnership(this.#dataDir);
  }
}

function asJson(value: unknown): unknown {
  return JSON.parse(JSON.stringify(value));
}
