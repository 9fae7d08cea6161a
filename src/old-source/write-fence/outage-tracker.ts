import * as z from 'zod';
import { VIRTUAL_NAME_PREFIX } from '../../base/model/changes.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { DatabaseSizes } from '../../download/database-sizes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { toId } from '../../etcd/client/int64.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import type { PromotedCluster } from '../promoted-writes.ts';
import { assessOutage, type Outage } from './decide.ts';

/** `lostMs` is this host's Unix time. It is absent while the old source is in contact. */
const CONTACT = z.object({ promotionId: NATURAL, lostMs: NATURAL.optional() });

type Save = (lostMs: number | undefined) => Promise<void>;

/** Follows the old source's outages, from the one that led to the promotion. */
export class OutageTracker {
  readonly #context: Context;
  readonly #save: Save;
  #lostMs: number | undefined;
  #outage: Outage = { kind: 'unknown' };

  private constructor(context: Context, lostMs: number, save: Save) {
    this.#context = context;
    this.#lostMs = lostMs;
    this.#save = save;
  }

  static async open(context: Context, promoted: PromotedCluster): Promise<OutageTracker> {
    const { dataDir } = context.config;
    const { promotionId, isCurrent } = promoted;
    const file = evidenceFile(dataDir.evidence('oldSourceContact'), CONTACT, context.logger);
    const save: Save = async lostMs => {
      if (isCurrent()) await file.save({ promotionId, lostMs });
    };
    const stored = await file.load();
    const isStored = stored?.promotionId === promotionId;
    // A later time than the true one can only hide a restart.
    const lostMs = (isStored ? stored.lostMs : await readLastContact(dataDir)) ?? Date.now();
    if (!isStored) await save(lostMs);
    return new OutageTracker(context, lostMs, save);
  }

  /** @param askedMs when the request was sent that got no answer */
  async noteSilence(askedMs: number): Promise<void> {
    this.#outage = { kind: 'unknown' };
    if (this.#lostMs !== undefined) return;
    this.#lostMs = askedMs;
    await this.#save(askedMs);
  }

  /** Asks the members only once after each loss of contact, unless some do not tell. */
  async assess(client: EtcdClient): Promise<Outage> {
    const [lostMs, nowMs] = [this.#lostMs, Date.now()];
    if (lostMs === undefined || this.#outage.kind !== 'unknown') return this.#outage;
    this.#outage = assessOutage(await readUptimes(this.#context, client), lostMs, nowMs);
    if (this.#outage.kind === 'survived') {
      this.#lostMs = undefined;
      await this.#save(undefined);
    }
    return this.#outage;
  }
}

/** A replica's passive instance records only the second of these times. */
async function readLastContact({
  lastContact,
  lastCaughtUp,
}: DataDir): Promise<number | undefined> {
  const ages = await Promise.all([lastContact.sinceMs(), lastCaughtUp.sinceMs()]);
  const known = ages.filter(age => age !== undefined);
  return known.length === 0 ? undefined : Math.ceil(Date.now() - Math.min(...known));
}

async function readUptimes(context: Context, client: EtcdClient): Promise<(number | undefined)[]> {
  const voters = (await client.memberList()).members
    .filter(({ isLearner, name }) => !(isLearner || name?.startsWith(VIRTUAL_NAME_PREFIX)))
    .map(({ ID, clientURLs }) => ({ id: toId(ID), clientUrls: clientURLs ?? [] }));
  const reader = await DatabaseSizes.open(context);
  const pages = await reader.pages(voters).finally(() => reader.close());
  return voters.map(({ id }) => pages.find(page => page.memberId === id)?.maxUptimeMs);
}
