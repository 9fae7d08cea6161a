import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import type { DataDir } from './data-dir.ts';
import { type Evidence, evidenceFile } from './evidence-file.ts';

const MAX_IDS = 64;

/** Member IDs, in hex. */
interface Chain {
  readonly replaced: readonly string[];
  /** The learner that has followed them, until it is replaced too. */
  readonly successor?: string | undefined;
}

const IDS = z.array(z.string());
const CHAIN: z.ZodType<Chain> = z.union([
  z.object({ replaced: IDS, successor: z.string().optional() }),
  // 0.6.0 stored only the list.
  IDS.transform(replaced => ({ replaced })),
]);

/**
 * The learners that etcd-syncer itself has removed in order to add another. Each was still a member
 * then, so it proves as much about the source's history as a learner that is still listed.
 *
 * That holds only while they lead to the present learner without a break. If their successor goes in any
 * other way, --force-new-cluster may have removed it, and so they are all forgotten.
 */
export class ReplacedLearners {
  readonly #file: Evidence<Chain>;

  constructor(dataDir: DataDir, logger: Logger) {
    this.#file = evidenceFile(dataDir.evidence('replacedLearners'), CHAIN, logger);
  }

  async has(memberId: bigint): Promise<boolean> {
    return (await this.#file.load())?.replaced.includes(memberId.toString(16)) === true;
  }

  async add(memberId: bigint): Promise<void> {
    const id = memberId.toString(16);
    const before = leadingTo(id, await this.#file.load());
    await this.#file.save({ replaced: [...before, id].slice(-MAX_IDS) });
  }

  /** Call it with each learner that is added or resumed, before it accepts anything. */
  async noteAcquired(memberId: bigint): Promise<void> {
    const successor = memberId.toString(16);
    const chain = await this.#file.load();
    if (chain === undefined || chain.successor === successor) return;
    await this.#file.save({ replaced: leadingTo(successor, chain), successor });
  }
}

function leadingTo(id: string, chain: Chain | undefined): readonly string[] {
  return chain !== undefined && (chain.successor ?? id) === id ? chain.replaced : [];
}
