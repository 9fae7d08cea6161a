import { errorText } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { startRepeating } from '../../base/util/pause.ts';
import type { Context } from '../../config/context.ts';
import { discover, STRAGGLER_MS } from '../../transport/discovery.ts';
import { ClientPorts } from '../peer/client-ports.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';

const POLL_MS = 5_000;

/**
 * Finds the leader that the standby has elected for itself, for /status. Peer ports do not tell, so
 * it reads the members' metrics, which need no login.
 */
export class LeaderProbe {
  readonly #context: () => Context | undefined;
  #leader: bigint | undefined;

  /** @param context of the current direction; undefined unless the standby is on its own */
  constructor(context: () => Context | undefined) {
    this.#context = context;
  }

  /** The member ID in hex. */
  get leader(): string | undefined {
    return this.#leader?.toString(16);
  }

  start(): AsyncDisposable {
    return startRepeating(signal => this.#poll(signal), POLL_MS);
  }

  async #poll(signal: AbortSignal): Promise<void> {
    const context = this.#context();
    try {
      this.#leader = context && (await this.#find(context, signal));
    } catch (error) {
      this.#leader = undefined;
      context?.logger.debug({ reason: errorText(error) }, "could not find the standby's leader");
    }
  }

  async #find(context: Context, signal: AbortSignal): Promise<bigint> {
    const { config, logger } = context;
    using client = await openPeerClient(standbyPeerSettings(config), logger);
    const { http, tls: peerTls } = client;
    const [view] = await orAborted(discover(http, config.standbyPeers, STRAGGLER_MS), signal);
    const members = view?.members ?? [];
    using ports = new ClientPorts(context, { members, http, peerTls });
    const confirm = async (member: Member): Promise<bigint> => {
      const [port] = await ports.findFor(member);
      if ((await port.metrics()).value('etcd_server_is_leader') === 1) return member.id;
      throw new Error(`${member.name} is not the leader`);
    };
    // The other members are asked only once the leader has changed.
    const previous = members.filter(({ id }) => id === this.#leader);
    const found = Promise.any(previous.map(confirm)).catch(() => {
      signal.throwIfAborted();
      return Promise.any(members.map(confirm));
    });
    return await orAborted(found, signal);
  }
}
