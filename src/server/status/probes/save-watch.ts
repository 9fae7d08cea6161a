import { errorText } from '../../../base/errors/errors.ts';
import type { Logger } from '../../../base/logger.ts';
import { startRepeating } from '../../../base/util/pause.ts';
import type { SaveStatus } from '../../../status/save-status.ts';
import type { Expiry } from '../../../storage/data-dir/running-time.ts';
import { CATCH_UP_RETENTION_MS, type Save, type Saves } from '../../../storage/saves/saves.ts';

const CHECK_MS = 5_000;

/** Lists the service's saves for the status, and deletes those that have expired. */
export class SaveWatch {
  readonly #saves: Saves;
  readonly #expiry: Expiry;
  readonly #logger: Logger;
  #listed: readonly SaveStatus[] = [];
  #failure: string | undefined;

  constructor(saves: Saves, expiry: Expiry, logger: Logger) {
    this.#saves = saves;
    this.#expiry = expiry;
    this.#logger = logger;
  }

  /** Newest first; undefined if there are none. */
  get status(): readonly SaveStatus[] | undefined {
    return this.#listed.length > 0 ? this.#listed : undefined;
  }

  /** Needs the data directory's lock. */
  start(): AsyncDisposable {
    return startRepeating(
      () => this.#update(this.#saves.expire(this.#expiry.cutoffMs(CATCH_UP_RETENTION_MS))),
      CHECK_MS,
    );
  }

  /** For a status that must show a save which has just been made or deleted. */
  async refresh(): Promise<void> {
    await this.#update(this.#saves.list());
  }

  /** A failure keeps the last list, so that it hides no warning. */
  async #update(listing: Promise<readonly Save[]>): Promise<void> {
    try {
      this.#listed = (await listing).flatMap(statusOf);
      this.#failure = undefined;
    } catch (error) {
      const reason = errorText(error);
      if (reason !== this.#failure) this.#logger.warn({ reason }, 'could not list the saved data');
      this.#failure = reason;
    }
  }
}

function statusOf({ folder, savedMs, bytes, summary }: Save): SaveStatus[] {
  if (summary === 'missing') return [];
  // `undo --saved` refuses a save that has only a test's writes.
  if (summary !== 'unreadable' && summary.kind === 'rehearsal' && !summary.reason) return [];
  const known = summary === 'unreadable' ? { reason: 'its summary cannot be read' } : summary;
  return [
    {
      folder,
      kind: 'kind' in known && known.kind === 'catch-up' ? 'catch-up' : 'overwrite',
      saved_at: new Date(savedMs).toISOString(),
      bytes,
      reason: known.reason,
      may_be_newer: ('may_be_newer' in known && known.may_be_newer) || undefined,
      replaced_auth: 'replaced_auth' in known ? known.replaced_auth : undefined,
      undo: { action: 'run', args: ['undo', `--saved=${folder}`] },
    },
  ];
}
