import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import { clientOptions } from '../../base/tls/tls-context.ts';
import { startRepeating } from '../../base/util/pause.ts';
import { isGatewayAt } from '../forwarding/loop-probe.ts';
import { addressOf } from '../settings.ts';
import { type Identity, identifyMember, type MemberAccess } from './member-api.ts';

const CHECK_MS = 5_000;

/**
 * Finds out where a new connection to an address leads, as a client's would. It keeps asking, because a
 * load balancer can get new backends while the reader's connection stays with the old one.
 */
export class PathWatch implements AsyncDisposable {
  /** True once anything has accepted a connection at the address. */
  hasConnected = false;
  readonly #access: MemberAccess;
  readonly #checking: AsyncDisposable;
  /** Goes by the last response, since a gateway that a loop has filled gives none. */
  #leadsToGateway = false;
  #newClusterId: bigint | undefined;

  /** @param identity returns what the reader has found, if anything */
  constructor(access: MemberAccess, identity: () => Identity | undefined, logger: Logger) {
    this.#access = access;
    const check = (signal: AbortSignal): Promise<void> =>
      this.#check(identity(), signal).catch((error: unknown) =>
        logger.debug({ url: access.url, reason: errorText(error) }, 'could not check a path'),
      );
    this.#checking = startRepeating(check, CHECK_MS);
  }

  refuseLoop(): void {
    if (!this.#leadsToGateway) return;
    const text = `${this.#access.url} leads to a gateway, so connections could loop: list the cluster's members instead`;
    throw new SyncerError('CONFIG_INVALID', text);
  }

  /** Returns the ID of another cluster that has answered since the last call. */
  takeNewClusterId(): bigint | undefined {
    const found = this.#newClusterId;
    this.#newClusterId = undefined;
    return found;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#checking[Symbol.asyncDispose]();
  }

  async #check(known: Identity | undefined, signal: AbortSignal): Promise<void> {
    const { url, address, tls } = this.#access;
    const { host, port } = addressOf(url);
    const isSecure = url.startsWith('https:');
    this.#leadsToGateway = await isGatewayAt(
      { host: address, port },
      {
        tls: isSecure ? { ...clientOptions(tls.material), host } : undefined,
        onConnect: () => (this.hasConnected = true),
        signal,
      },
    );
    if (known === undefined) return;
    const { clusterId } = await identifyMember(this.#access, { requiresLeader: false, signal });
    if (clusterId !== known.clusterId) this.#newClusterId = clusterId;
  }
}
