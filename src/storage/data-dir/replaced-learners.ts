import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import type { DataDir } from './data-dir.ts';
import { type Evidence, evidenceFile } from './evidence-file.ts';

const MAX_IDS = 64;

/**
 * The learners that etcd-syncer itself has removed in order to add another. Each was still a member
 * then, so it proves as much about the source's history as a learner that is still listed.
 */
export class ReplacedLearners {
  readonly #file: Evidence<string[]>;

  constructor(dataDir: DataDir, logger: Logger) {
    this.#file = evidenceFile(dataDir.evidence('replacedLearners'), z.array(z.string()), logger);
  }

  async has(memberId: bigint): Promise<boolean> {
    return (await this.#file.load())?.includes(memberId.toString(16)) === true;
  }

  async add(memberId: bigint): Promise<void> {
    const before = (await this.#file.load()) ?? [];
    await this.#file.save([...before, memberId.toString(16)].slice(-MAX_IDS));
  }
}
