import * as z from 'zod';
import type { ByteString } from '../../base/model/bytes.ts';
import { SerialQueue } from '../../base/util/serial-queue.ts';
import { NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { type Evidence, evidenceFile } from '../../storage/data-dir/evidence-file.ts';
import type { KeyRead } from './key-reads.ts';
import { describeDivision, type Tally } from './tally.ts';

/** Why a member's data must not be used, and the reads that have shown it. */
export interface Objection {
  readonly reason: string;
  readonly reads: readonly KeyRead[];
}

/** By the member's ID, in hex. */
type ByMember = Readonly<Record<string, Objection>>;

/** One character per byte. */
const KEY = z.string().transform(text => text as ByteString);
const READ = z
  .object({
    start: KEY,
    end: KEY.optional(),
    detail: z.enum(['count', 'revisions', 'all']),
    revision: NATURAL.exactOptional(),
  })
  .transform((read): KeyRead => ({ ...read, end: read.end }));
const STORED = z.record(z.string(), z.object({ reason: z.string(), reads: z.array(READ) }));

/**
 * The source's members that others have contradicted. An objection stands until a majority agrees with
 * that member. No method rejects.
 */
export class Objections {
  readonly #byMember = new Map<string, Objection>();
  readonly #saves = new SerialQueue();
  #file: Evidence<ByMember> | undefined;

  /** Returns objections that are kept in the data directory, and so outlast the process. */
  static async open({ config, logger }: Pick<Context, 'config' | 'logger'>): Promise<Objections> {
    const file = evidenceFile<ByMember>(
      config.dataDir.evidence('contradictedMembers'),
      STORED,
      logger,
    );
    const objections = new Objections();
    objections.#file = file;
    for (const [id, objection] of Object.entries((await file.load()) ?? {}))
      objections.#byMember.set(id, objection);
    return objections;
  }

  to(member: bigint): Objection | undefined {
    return this.#byMember.get(member.toString(16));
  }

  async raise(member: bigint, objection: Objection): Promise<void> {
    const isNew = this.to(member)?.reason !== objection.reason;
    this.#byMember.set(member.toString(16), objection);
    if (isNew) await this.#save();
  }

  async withdraw(member: bigint): Promise<void> {
    if (this.#byMember.delete(member.toString(16))) await this.#save();
  }

  /** Records a poll that has both votes. The members that agree stand or fall with the supplier. */
  async record(tally: Tally, reads: readonly KeyRead[]): Promise<void> {
    const { outcome, agreeing, differing } = tally;
    const [faulty, cleared] = outcome === 'agreed' ? [differing, agreeing] : [agreeing, []];
    for (const { id } of faulty) await this.raise(id, { reason: describeDivision(tally), reads });
    for (const { id } of cleared) await this.withdraw(id);
  }

  async #save(): Promise<void> {
    await this.#saves.run(async () => await this.#file?.save(Object.fromEntries(this.#byMember)));
  }
}
