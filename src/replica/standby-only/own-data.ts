import { freeQuota, isFull } from '../../client-apps/free-quota.ts';
import { renewOnce } from '../../client-apps/inherited-leases/renewer.ts';
import { TestKeys } from '../../client-apps/test-keys.ts';
import { errorText } from '../../base/errors/errors.ts';
import { EMPTY_BYTES } from '../../base/model/bytes.ts';
import type { Member } from '../../base/model/changes.ts';
import { required } from '../../base/util/required.ts';
import { requestPermit } from '../../clusters/overwrite/gate.ts';
import type { Context } from '../../config/context.ts';
import { keyFilterOf } from '../../config/key-filter.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { findLastSeen, type KeyReader } from '../../etcd/client/last-seen.ts';
import { leaseIds } from '../../etcd/client/leases.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { recordRemovedId, sealOf } from '../virtual-members/removed-ids.ts';
import { EXTENDED_TTL_SECONDS, removeExtensions } from '../core/extend-leases.ts';
import { clearNoSpace, putAsRoot, txnAsRoot } from '../core/skip-revisions.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from '../peer/client-ports.ts';
import { idsOf } from '../../clusters/differing-members.ts';
import { findDifferingMembers } from '../promote/differing-members.ts';
import { detectKubernetes, encodePrimaryTxn, nextStandbyEpoch } from '../promote/primary-entry.ts';
import {
  encodePromotionKey,
  type PromotionKey,
  promotionKeyOf,
  type RehearsalKey,
  tryDecodePromotionKey,
} from '../records/promotion-key.ts';
import { Setback } from './attempts.ts';
import type { Survey } from './survey.ts';

const EMPTY_DATA_DIRS =
  'empty the data directory of each etcd-syncer instance before it starts again';
const EXTENDED_LEASES = `leases from before a rehearsal may last up to ${EXTENDED_TTL_SECONDS} s after their last keepalive: revoke the locks of lost clients, and have the others take new leases`;

/**
 * A standby that has had clients of its own: in a rehearsal, or before an undo that never got to seed
 * it. Its revisions have been skipped already, so a promotion only has to be recorded.
 */
export class OwnData {
  readonly #context: Context;
  readonly #survey: Survey;
  readonly #clientPorts: ClientPortsOptions;
  readonly #signal: AbortSignal;

  constructor(
    context: Context,
    survey: Survey,
    clientPorts: ClientPortsOptions,
    signal: AbortSignal,
  ) {
    this.#context = context;
    this.#survey = survey;
    this.#clientPorts = clientPorts;
    this.#signal = signal;
  }

  /** Also finds a rehearsal's key that the test has deleted. Returns undefined if none can be read. */
  findKey(): Promise<PromotionKey | undefined> {
    return this.#tryRead(async client => {
      const current = await this.#readKey(client);
      if (current !== undefined) return current;
      const last = await findLastSeen(client, this.#key, past => this.#readKey(past));
      // A failback deletes a real promotion's key on purpose.
      return last?.kind === 'rehearsal' ? last : undefined;
    });
  }

  /** Needs no leader, unless the members require a login. */
  async showsRehearsal(): Promise<boolean> {
    const key = await this.#tryRead(client => {
      client.requiresLeader = false;
      return this.#readKey(client, true);
    });
    return key?.kind === 'rehearsal';
  }

  /**
   * Records the promotion at a standby that has a leader, and returns warnings. Safe to repeat.
   *
   * @param rehearsal undefined if its key is lost or unreadable
   */
  async promote(source: bigint, rehearsal: RehearsalKey | undefined): Promise<readonly string[]> {
    const isSealed = rehearsal !== undefined && (await this.#seal(rehearsal));
    const { commonRevision = 0, virtualUrls = [], startedMs = Date.now() } = rehearsal ?? {};
    const freed = (await this.isFull()) && (await this.#freeQuota(rehearsal));
    const leases = await this.#removeExtensions();
    const promotedAt = new Date(startedMs).toISOString();
    const standby = this.#survey.ports.clusterId;
    await this.#write({
      kind: 'promotion',
      source,
      standby,
      promotedAt,
      commonRevision,
      virtualUrls,
    });
    const isStored = await this.#tryRead(
      async client => (await this.#readKey(client))?.kind === 'promotion',
    );
    if (isStored === false) throw new Setback('the standby has not stored the promotion');
    const areRestarted = leases !== undefined && (await this.#restart(new Set(leases)));
    return [
      !isSealed && `the membership does not record this promotion: ${EMPTY_DATA_DIRS}`,
      freed,
      !areRestarted && EXTENDED_LEASES,
    ].filter(text => text !== false);
  }

  async isFull(): Promise<boolean> {
    const answer = await this.#tryRead(client => {
      client.requiresLeader = false;
      return isFull(client);
    });
    return answer === true;
  }

  /** Without the rehearsal's first revision, no key can be told to be the test's. */
  async #freeQuota(rehearsal: RehearsalKey | undefined): Promise<string> {
    const openRevision = rehearsal?.commonRevision ?? 0;
    const recordedPromotion = openRevision > 0 ? 'same' : undefined;
    const { clusterId } = this.#survey.ports;
    const { permit } = requestPermit({
      kind: 'undo',
      clusterId,
      undoes: 'rehearsal',
      recordedPromotion,
    });
    using ports = new ClientPorts(this.#context, this.#clientPorts);
    const clients: EtcdClient[] = [];
    try {
      for (const member of this.#survey.responding)
        await tryEachPort(await ports.findFor(member), async (probe, port) => {
          await probe.status();
          clients.push(port.connect());
        });
      const client = required(clients[0], "a member's client");
      const keys = this.#testKeys(client, openRevision);
      return await freeQuota([client, ...clients.slice(1)], keys, permit);
    } catch (error) {
      return `the standby's quota is full, and could not be freed (${errorText(error)}): see \`etcd-syncer explain DEST_NOSPACE\``;
    } finally {
      for (const client of clients) client.close();
    }
  }

  #testKeys(client: EtcdClient, openRevision: number): TestKeys {
    const filter = keyFilterOf(this.#context.config);
    return new TestKeys({ client, filter, ownsKeys: true, openRevision, signal: this.#signal });
  }

  /** Returns the leases; undefined if they cannot be listed. */
  async #removeExtensions(): Promise<readonly bigint[] | undefined> {
    const ids = await this.#tryRead(leaseIds);
    for (const request of removeExtensions(ids ?? [], nextId)) await this.#propose([request]);
    return ids;
  }

  /** Gives each lease one granted TTL, as the election of a failover does. Returns false on failure. */
  async #restart(leases: Set<bigint>): Promise<boolean> {
    const { logger } = this.#context;
    if (leases.size > 0)
      await this.#tryRead(client => renewOnce({ client, leases, logger }, this.#signal));
    return leases.size === 0;
  }

  async #seal({ startedMs, virtualUrls }: RehearsalKey): Promise<boolean> {
    try {
      await recordRemovedId(
        this.#survey.ports,
        this.#member,
        sealOf(startedMs),
        virtualUrls.slice(0, 1),
      );
      return true;
    } catch (error) {
      this.#context.logger.warn({ reason: errorText(error) }, 'could not seal the rehearsal');
      return false;
    }
  }

  /** Proposes raft entries, which neither a changed login nor a full quota can reject. */
  async #write(key: PromotionKey): Promise<void> {
    const { ports, real } = this.#survey;
    const roles = { primary: key.standby, standby: key.source };
    const [epoch, isKubernetes, differing] = await Promise.all([
      nextStandbyEpoch(this.#context, this.#clientPorts, roles),
      detectKubernetes(this.#context, this.#clientPorts, this.#signal),
      findDifferingMembers(this.#context, this.#clientPorts, this.#signal),
    ]);
    const outcome = { isFailover: true, differingMembers: idsOf(differing) };
    const record = { ...roles, epoch, cause: 'promotion', ...outcome } as const;
    const hazards = { mayMislead: true, isKubernetes };
    const txn = encodePrimaryTxn(this.#context.config.checkpointPrefix, record, hazards);
    await this.#propose([
      ...clearNoSpace({ sourceMembers: real.map(({ id }) => id), requestId: nextId }),
      txnAsRoot(txn, nextId()),
      putAsRoot(this.#key, encodePromotionKey(key), nextId()),
    ]);
    // The first read may overtake the commit.
    await ports.awaitApplied(this.#member);
    await ports.awaitApplied(this.#member);
  }

  async #propose(requests: readonly Uint8Array[]): Promise<void> {
    const entries = requests.map(data => ({ type: EntryType.Normal, term: 0, index: 0, data }));
    await this.#survey.ports.propose(this.#member, entries);
  }

  async #readKey(client: KeyReader, serializable = false): Promise<PromotionKey | undefined> {
    const { kvs } = await client.range({ key: this.#key, serializable });
    const key = tryDecodePromotionKey(kvs[0]?.value ?? EMPTY_BYTES);
    return key?.standby === this.#survey.ports.clusterId ? key : undefined;
  }

  /** Only the single requests have deadlines, because their number grows with the data. */
  async #tryRead<T>(read: (client: EtcdClient) => Promise<T>): Promise<T | undefined> {
    try {
      return await readAtAnyMember(this.#context, this.#clientPorts, read, this.#signal);
    } catch (error) {
      this.#signal.throwIfAborted();
      this.#context.logger.warn({ reason: errorText(error) }, 'could not read the standby');
      return undefined;
    }
  }

  get #key(): Buffer {
    return promotionKeyOf(this.#context.config);
  }

  get #member(): Member {
    return required(this.#survey.responding[0], 'a responding member');
  }
}

function nextId(): bigint {
  return requestId(0n);
}
