import * as z from 'zod';
import type { Logger } from '../../base/logger.ts';
import type { DataDir } from './data-dir.ts';
import { type Evidence, evidenceFile } from './evidence-file.ts';

const HEX_ID = /^[0-9a-f]+$/;

/**
 * The source's voters when it last supplied a replica's standby with an entry. They show whether the
 * source may have been started with --force-new-cluster since. A mirror has them in its local state.
 */
export class SourceVoters {
  readonly #file: Evidence<string[]>;
  #recorded: string | undefined;
  #saving: Promise<void> = Promise.resolve();

  constructor(dataDir: DataDir, logger: Logger) {
    const schema = z.array(z.string().regex(HEX_ID));
    this.#file = evidenceFile(dataDir.evidence('sourceVoters'), schema, logger);
  }

  /** Returns none if they are unknown. */
  async read(): Promise<bigint[]> {
    return ((await this.#file.load()) ?? []).map(id => BigInt(`0x${id}`));
  }

  record(voters: readonly bigint[]): void {
    const ids = voters.map(id => id.toString(16)).sort();
    if (ids.join() === this.#recorded) return;
    this.#recorded = ids.join();
    this.#saving = this.#saving.then(() => this.#file.save(ids));
  }

  /** Resolves once no write of the file is in flight. */
  async idle(): Promise<void> {
    await this.#saving;
  }
}
