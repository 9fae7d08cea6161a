import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { errorText, SyncerError, toSyncerError } from '../../base/errors/errors.ts';
import type { Context } from '../../config/context.ts';
import { isDamage } from '../../download/intact-snapshot.ts';
import type { TransferPolicy } from '../../download/transfer-policy.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { downloadSnapshot } from '../../old-source/save.ts';
import { Saves } from '../../storage/saves/saves.ts';
import { SNAPSHOT_FILE, type Summary, writeSummary } from '../../storage/saves/summary.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { ClientPorts, type ClientPortsOptions } from '../peer/client-ports.ts';

/** Leads the members with their own log during `work`, which gets a client with root access. */
export type WithLogin = (work: (client: EtcdClient) => Promise<void>) => Promise<void>;

interface StandbySaverOptions {
  /** The connected members, the most advanced first. */
  readonly clientPorts: () => ClientPortsOptions;
  /** undefined during a promotion, whose leader must not be interrupted. */
  readonly withLogin: () => WithLogin | undefined;
  readonly policy: TransferPolicy;
  readonly signal: AbortSignal;
}

/** Saves a member's snapshot before the standby is reseeded (invariant 34). */
export class StandbySaver {
  readonly #context: Context;
  readonly #options: StandbySaverOptions;
  readonly #saves: Saves;

  constructor(context: Context, options: StandbySaverOptions) {
    this.#context = context;
    this.#options = options;
    this.#saves = new Saves(context.config.dataDir);
  }

  /**
   * Returns a folder with the standby's data at `summary.revision`, which an earlier attempt may have
   * saved. Throws SNAPSHOT_WRITE, SNAPSHOT_DAMAGED or STANDBY_CLIENT_PORT.
   *
   * @param learner the one that the standby lists
   */
  async save(summary: Summary, learner: bigint | undefined): Promise<string> {
    const earlier = await this.#findEarlier(summary, learner);
    if (earlier !== undefined) return earlier;
    const folder = await this.#saves.create().catch((cause: unknown) => {
      const text = `could not save the standby's data: ${errorText(cause)}`;
      throw new SyncerError('SNAPSHOT_WRITE', text, {}, { cause });
    });
    const { policy, signal } = this.#options;
    const download = async (client: EtcdClient): Promise<void> => {
      const from = { client, name: client.endpoint, revision: summary.revision };
      await (await downloadSnapshot({ from, policy, folder, signal })).close();
      await writeSummary({ folder, ...summary });
    };
    try {
      await this.#atAnyMember(download);
      return folder;
    } catch (cause) {
      await rm(folder, { recursive: true, force: true });
      signal.throwIfAborted();
      const text = `could not save the standby's data: ${errorText(cause)}`;
      if (isDiskFailure(cause)) throw new SyncerError('SNAPSHOT_WRITE', text, {}, { cause });
      if (isDamage(cause)) throw new SyncerError('SNAPSHOT_DAMAGED', text, {}, { cause });
      const advice = "If the primary's login has changed, pass the standby's as --dest-user";
      throw new SyncerError('STANDBY_CLIENT_PORT', `${text}. ${advice}`, {}, { cause });
    }
  }

  /** A learner supplies only one history, so its ID and a revision identify the data. */
  async #findEarlier(wanted: Summary, learner: bigint | undefined): Promise<string | undefined> {
    for (const { folder, summary } of await this.#saves.list()) {
      if (typeof summary === 'string' || summary.cluster_id !== wanted.cluster_id) continue;
      if (summary.revision !== wanted.revision) continue;
      try {
        await using snapshot = await SnapshotFile.open(join(folder, SNAPSHOT_FILE));
        if (learnerIn([...snapshot.meta.membership.members.values()]) === learner) return folder;
      } catch (error) {
        this.#context.logger.warn({ folder, reason: errorText(error) }, 'could not read a save');
      }
    }
    return undefined;
  }

  /**
   * Members that wait for a snapshot cannot apply a login, and one that has restarted meanwhile does
   * not serve clients at all. Both need a leader that continues their own log.
   */
  async #atAnyMember(work: (client: EtcdClient) => Promise<void>): Promise<void> {
    try {
      await this.#withoutLogin(work);
    } catch (error) {
      const withLogin = this.#options.withLogin();
      if (withLogin === undefined || isDiskFailure(error)) throw error;
      this.#options.signal.throwIfAborted();
      const reason = errorText(error);
      this.#context.logger.info({ reason }, 'leading the standby with its own log, to log in');
      await withLogin(work);
    }
  }

  /** Works without auth, or with a certificate that names a user. */
  async #withoutLogin(work: (client: EtcdClient) => Promise<void>): Promise<void> {
    using ports = new ClientPorts(this.#context, this.#options.clientPorts());
    let failure: unknown = new Error("no member's client port is reachable");
    for (const port of await ports.findResponding()) {
      using client = port.connect({ isAnonymous: true });
      client.requiresLeader = false;
      try {
        return await work(client);
      } catch (error) {
        if (isDiskFailure(error)) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}

function isDiskFailure(error: unknown): boolean {
  return toSyncerError(error).code === 'SNAPSHOT_WRITE';
}
