import * as z from 'zod';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import { FROM_KEY } from '../base/model/ranges.ts';
import { orAborted } from '../base/util/or-aborted.ts';
import { startInBackground, untilAborted } from '../base/util/pause.ts';
import { required } from '../base/util/required.ts';
import { NATURAL } from '../base/util/stored-json.ts';
import type { RunContext } from '../config/context.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { readHeader } from '../etcd/client/header.ts';
import { fingerprintOf, validateRecipients } from '../history/archive/format/keys.ts';
import type { ActiveRole } from '../history/archive/ship/options.ts';
import { type Replayed, Shipper } from '../history/archive/ship/shipper.ts';
import { type ArchiveProblem, type ArchiveStatus, problemOf } from '../history/archive/status.ts';
import { openStore } from '../history/archive/stores/open-store.ts';
import type { Store } from '../history/archive/stores/store.ts';
import { untilKeyConfirmed } from '../history/archive/upkeep/key-use.ts';
import { runInChild } from '../history/record/base-jobs.ts';
import { evidenceFile } from '../storage/data-dir/evidence-file.ts';
import { consentIn } from './consent.ts';
import { type Comparison, compareWithPrimary } from './proof/compare.ts';
import { Prover } from './proof/prover.ts';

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
  #prover: Prover | undefined;
  #key: ArchiveStatus['key'];
  /** Why nothing could be started. */
  #problem: ArchiveProblem | undefined;

  /** Call this before the history is started, so that it keeps what has yet to be shipped. */
  constructor(context: RunContext, role: () => ArchiveRole) {
    this.#context = context;
    this.#role = role;
    this.#url = required(context.config.archive, '--archive');
    this.#key = context.config.archiveRecipient.length === 0 ? 'none' : 'not-confirmed';
    context.history?.keepAfter(() => this.#shipper?.shippedUpToMs ?? Number.NEGATIVE_INFINITY);
  }

  get status(): ArchiveStatus {
    const { archiveRetention, archiveInterval } = this.#context.config;
    const problem = this.#problem;
    const shipping = this.#shipper?.status;
    const prover = this.#role().kind === 'active' ? this.#prover : undefined;
    return {
      url: this.#url,
      ...(shipping ?? { state: problem ? 'blocked' : 'opening', problem }),
      retention_seconds: archiveRetention,
      interval_seconds: archiveInterval,
      proof_problem: prover?.problem ?? shipping?.proof_problem,
      hidden_objects: prover?.hidden || undefined,
      key: this.#key,
    };
  }

  /** The data directory must be locked. Disposing of the result takes a few seconds at most. */
  start(): AsyncDisposable {
    return startInBackground(signal =>
      this.#run(signal).catch((cause: unknown) => {
        const text = `could not open ${this.#url}: ${errorText(cause)}`;
        const error = cause instanceof SyncerError ? cause : new SyncerError('ARCHIVE_STORE', text);
        this.#problem = problemOf(error);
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
    this.#prover = this.#createProver(store, this.#shipper);
    // The shutdown does not wait for these, since a folder on a dead mount ignores the signal.
    const upkeep = Promise.all([this.#prover.run(signal), this.#awaitKey(store, signal)]);
    await Promise.race([upkeep, untilAborted(signal)]);
  }

  async #awaitKey(store: Store, signal: AbortSignal): Promise<void> {
    const { config, logger } = this.#context;
    const keys = config.archiveRecipient.map(fingerprintOf);
    if (keys.length > 0 && (await untilKeyConfirmed(store, keys, logger, signal)))
      this.#key = 'confirmed';
  }

  #createProver(store: Store, shipper: Shipper): Prover {
    const { config, expiry, logger, errors } = this.#context;
    return new Prover({
      store,
      shipper,
      compare: (replayed, signal) => this.#compare(replayed, signal),
      requestFile: config.dataDir.proofRequest,
      expiry: required(expiry, "the service's running time"),
      retentionMs: config.archiveRetention * 1_000,
      intervalMs: config.archiveInterval * 1_000,
      logger,
      errors,
    });
  }

  async #compare({ path, header }: Replayed, signal: AbortSignal): Promise<Comparison> {
    const role = this.#role();
    if (role.kind === 'passive') throw new Error('this instance has become passive');
    using client = await role.connect();
    const { clusterId } = await orAborted(readHeader(client, FROM_KEY), signal);
    if (clusterId !== header.cluster) throw new Error('another cluster has become the primary');
    const { logger } = this.#context;
    return await compareWithPrimary({ file: path, source: header.source, client, logger, signal });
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
