import { createHash } from 'node:crypto';
import * as z from 'zod';
import { errorText } from '../../base/errors/errors.ts';
import type { Logger } from '../../base/logger.ts';
import type { RepairStep } from '../../check/repair-plan.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { CommandNote } from '../pair/command-note.ts';

const DIGEST_CHARACTERS = 16;
const STORED = z.object({ steps: z.array(z.string()) });

/**
 * The repair plan that `check --repair` has shown last, which limits what a later --yes applies. It has
 * only a digest of each step, because a key's name may be a secret.
 */
export class ShownPlan extends CommandNote<z.infer<typeof STORED>> {
  /** @param clusterId the source's */
  constructor(dataDir: DataDir, clusterId: bigint, environment: NodeJS.ProcessEnv) {
    super(`repair-plan-${clusterId.toString(16)}.json`, STORED, dataDir, environment);
  }

  /**
   * Returns the steps that may be applied: all of them if no plan has been shown since the last repair.
   * Throws DATA_DIR if a stored plan cannot be read.
   */
  async select(plan: readonly RepairStep[]): Promise<readonly RepairStep[]> {
    let selected = plan;
    for (const { steps } of await this.read()) {
      const shown = new Set(steps);
      selected = selected.filter(step => digestsOf(step).every(digest => shown.has(digest)));
    }
    return selected;
  }

  /** Only warns if neither folder can be written, because a plan must be readable from a read-only host too. */
  async store(plan: readonly RepairStep[], logger: Logger): Promise<void> {
    try {
      await this.write({ steps: plan.flatMap(digestsOf) });
    } catch (error) {
      const text = 'could not store this plan, so a later --yes is not limited to it';
      logger.warn({ reason: errorText(error) }, text);
    }
  }
}

function digestsOf({ action, subject, grants = [] }: RepairStep): string[] {
  return ['', ...grants].map(grant => {
    const hash = createHash('sha256').update(JSON.stringify([action, subject, grant]));
    return hash.digest('base64').slice(0, DIGEST_CHARACTERS);
  });
}
