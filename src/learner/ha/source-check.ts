import { isSourceAccessDenied } from '../../base/errors/error-codes.ts';
import { type SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import { utf8ToByteString } from '../../base/model/bytes.ts';
import { repeat } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import { LOGIN_RETRY_MS } from '../../etcd/client/auth-token.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';

const CHECK_MS = 2_000;

/**
 * Checks that a passive instance could use the source's client API, which it otherwise needs only
 * for a takeover. It reads with one token, because each login adds a raft entry. etcd invalidates
 * that token when the password changes.
 */
export class SourceCheck {
  readonly #context: RunContext;
  #failure: SyncerError | undefined;
  #retryMs = 0;

  constructor(context: RunContext) {
    this.#context = context;
  }

  /** Why the latest check failed; undefined if it passed. */
  get failure(): SyncerError | undefined {
    return this.#failure;
  }

  /** Checks until the signal is aborted. Never rejects. */
  async run(client: EtcdClient, signal: AbortSignal): Promise<void> {
    this.#failure = undefined;
    this.#retryMs = 0;
    await repeat(() => this.#check(client, signal), CHECK_MS, signal);
  }

  async #check(client: EtcdClient, signal: AbortSignal): Promise<void> {
    if (performance.now() < this.#retryMs) return;
    const { config, errors } = this.#context;
    const key = utf8ToByteString(config.checkpointPrefix);
    const failure = await readHeader(client, key).then(() => undefined, toSyncerError);
    if (signal.aborted) return;
    if (failure !== undefined && isSourceAccessDenied(failure.code)) {
      this.#retryMs = performance.now() + LOGIN_RETRY_MS;
      if (failure.code !== this.#failure?.code) errors.report(failure);
    }
    this.#failure = failure;
  }
}
