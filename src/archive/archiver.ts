import * as z from 'zod';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { startInBackground, untilAborted } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import { NATURAL } from '../base/util/stored-json.ts';
import type { RunContext } from '../config/context.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { validateRecipients } from '../history/archive/format/keys.ts';
import type { ActiveRole } from '../history/archive/ship/options.ts';
import { Shipper } from '../history/archive/ship/shipper.ts';
import type { ArchiveProblem, ArchiveStatus } from '../history/archive/status.ts';
import { openStore } from '../history/archive/stores/open-store.ts';
import type { Store } from '../history/archive/stores/store.ts';
import { runInChild } from '../history/record/base-jobs.ts';
import { evidenceFile } from '../storage/data-dir/evidence-file.ts';
import { consentIn } from './consent.ts';

const STORED_SLICE = z.object({ url: z.string(), number: NATURAL });

export type ArchiveRole =
  | { readonly kind: 'passive' }
  | (ActiveRole & {
      /** Returns a client of the primary, which the caller closes. */
      readonly connect: () => Promise<EtcdClient>;
    });

/** Keeps the archive of one process, across its roles. Nothing waits for it, or sees its errors. */
export class Archiver {
  readonly #context: RunContext;
  readonly #role: () => ArchiveRole;
  readonly #url: string;
  #shipper: Shipper | undefined;
  /** Why nothing could be started. */
  #problem: ArchiveProblem | undefined;

  /** Call this before the history is started, so that it keeps what has yet to be shipped. */
  constructor(context: RunContext, role: () => ArchiveRole) {
    this.#context = context;
    this.#role = role;
    this.#url = required(context.config.archive, '--archive');
    context.history?.keepAfter(() => this.#shipper?.shippedUpToMs ?? Number.NEGATIVE_INFINITY);
  }

  get status(): ArchiveStatus {
    const { archiveRetention, archiveInterval, archiveRecipient } = this.#context.config;
    const problem = this.#problem;
    return {
      url: this.#url,
      ...(this.#shipper?.status ?? { state: problem ? 'blocked' : 'opening', problem }),
      retention_seconds: archiveRetention,
      interval_seconds: archiveInterval,
      key: archiveRecipient.length === 0 ? 'none' : 'not-confirmed',
    };
  }

  /** The data directory must be locked. Disposing of the result takes a few seconds at most. */
  start(): AsyncDisposable {
    return startInBackground(signal =>
      this.#run(signal).catch((cause: unknown) => {
        const text = `could not open ${this.#url}: ${errorText(cause)}`;
        const error = cause instanceof SyncerError ? cause : new SyncerError('ARCHIVE_STORE', text);
        this.#problem = { code: error.code, text: error.message };
        this.#context.errors.report(error);
      }),
    );
  }

  async #run(signal: AbortSignal): Promise<void> {
    const { archiveEndpoint, archiveRecipient } = this.#context.config;
    await validateRecipients(archiveRecipient);
    using store = await openStore({ url: this.#url, endpoint: archiveEndpoint });
    this.#shipper = this.#createShipper(store);
    await using _shipping = this.#shipper.start();
    await untilAborted(signal);
  }

  #createShipper(store: Store): Shipper {
    const { config, history, logger, errors } = this.#context;
    const { dataDir } = config;
    return new Shipper({
      store,
      root: dataDir.timelines,
      spoolDir: dataDir.archiveSpool,
      recipients: config.archiveRecipient,
      intervalMs: config.archiveInterval * 1_000,
      role: this.#role,
      consent: consentIn(dataDir),
      stored: evidenceFile(dataDir.archivedSlice, STORED_SLICE, logger),
      history: required(history, 'a local history'),
      runJob: runInChild,
      logger,
      errors,
    });
  }
}
