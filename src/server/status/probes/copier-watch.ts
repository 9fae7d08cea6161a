import { isDeepStrictEqual } from 'node:util';
import * as z from 'zod';
import { fromByteString } from '../../../base/model/bytes.ts';
import { SOURCE_KINDS } from '../../../base/model/position.ts';
import type { Side } from '../../../base/model/side.ts';
import { DESTINATION_FAILOVER_WRITER } from '../../../checkpoint/stage.ts';
import type { Checkpoint } from '../../../checkpoint/types.ts';
import { findCopiers } from '../../../clusters/primary/copiers.ts';
import { findPromotion } from '../../../clusters/primary/destination-failover.ts';
import { type OtherPairs, OtherPairsReader } from '../../../clusters/primary/other-pairs.ts';
import type { PairAccess } from '../../../clusters/primary/pair-access.ts';
import type { PrimaryRecord } from '../../../clusters/primary/record.ts';
import type { Context } from '../../../config/context.ts';
import { keyFilterOf } from '../../../config/key-filter.ts';
import { modeFacts } from '../../../config/mode-facts.ts';
import type { Config } from '../../../config/options.ts';
import { type CopierStatus, describeCopier } from '../../../promotion/copier-status.ts';
import { type Evidence, evidenceFile } from '../../../storage/data-dir/evidence-file.ts';

const COPIERS = z.array(
  z.object({
    source: z.enum(SOURCE_KINDS),
    cluster_id: z.string(),
    prefix: z.string().optional(),
    direct: z.boolean(),
    arrived: z.boolean().optional(),
    watches: z.int().optional(),
  }),
);

/** Finds the copiers that write to the primary, and remembers them for the failover. */
export class CopierWatch {
  readonly #context: Context;
  readonly #reader: OtherPairsReader;
  readonly #file: Evidence<readonly CopierStatus[]>;
  #copiers: readonly CopierStatus[] = [];

  constructor(context: Context) {
    this.#context = context;
    this.#reader = new OtherPairsReader(context.config.checkpointPrefix);
    this.#file = copiersFile(context);
  }

  get status(): readonly CopierStatus[] | undefined {
    return this.#copiers.length > 0 ? this.#copiers : undefined;
  }

  async load(): Promise<void> {
    this.#copiers = (await this.#file.load()) ?? [];
  }

  async update(
    access: PairAccess,
    primary: Side,
    pair: readonly bigint[],
    signal: AbortSignal,
  ): Promise<void> {
    const { config } = this.#context;
    if (config.source === 'zookeeper') return;
    // A replica's standby would forward the login, and a mirror has no other reason to ask its source.
    const side = modeFacts(config).forwardsLogins ? primary : 'destination';
    const pairs = await access.use(side, client => this.#reader.read(client, []), signal);
    const found = describeCopiers(pairs, pair, { isStandby: side !== primary });
    const copiers =
      primary === 'source' ? found.map(({ arrived: _, watches: __, ...rest }) => rest) : found;
    if (isDeepStrictEqual(copiers, this.#copiers)) return;
    this.#copiers = copiers;
    await this.#file.save(copiers);
  }

  /**
   * A copier that still writes to the old primary can learn of the promotion only there. Writes the
   * record if that cluster has copiers, and the promotion has moved the keys of them all.
   */
  async announce(
    access: PairAccess,
    config: Config,
    record: PrimaryRecord,
    signal: AbortSignal,
  ): Promise<void> {
    const pair = [record.primary, record.standby];
    const pairs = await access.use('source', client => this.#reader.read(client, pair), signal);
    const copiers = findCopiers({ ...pairs, copies: [] });
    const { sourcePrefixes } = keyFilterOf(config);
    const hasMoved = ({ policy: { prefix } }: Checkpoint): boolean =>
      sourcePrefixes.some(own => `${prefix ?? ''}/`.startsWith(own));
    if (pairs.clusterId !== record.standby || copiers.length === 0 || !copiers.every(hasMoved))
      return;
    await access.write('source', { ...record, isAtStandby: true }, signal);
    this.#context.logger.info('wrote the primary record at the old primary, for its copiers');
  }
}

/** Counts the watches of the copiers at the promoted cluster. They start afresh after its undo. */
export async function countCopiersWatches(context: Context): Promise<number> {
  const copiers = (await copiersFile(context).load()) ?? [];
  return copiers.reduce((sum, { arrived, watches = 0 }) => sum + (arrived ? watches : 0), 0);
}

/** Warns of each copier that would stay behind when the primary moves. */
export async function findCopierWarnings(context: Context): Promise<readonly string[]> {
  const copiers = (await copiersFile(context).load()) ?? [];
  return copiers
    .filter(({ direct }) => direct)
    .map(copier => `a copier feeds the primary from ${describeCopier(copier, 'promotion')}`);
}

function copiersFile({ config, logger }: Context): Evidence<readonly CopierStatus[]> {
  return evidenceFile<readonly CopierStatus[]>(config.dataDir.evidence('copiers'), COPIERS, logger);
}

/** @param pair the IDs of the pair's own clusters */
export function describeCopiers(
  pairs: OtherPairs,
  pair: readonly bigint[],
  { isStandby }: { readonly isStandby: boolean },
): readonly CopierStatus[] {
  const epoch = findPromotion(pairs)?.record.epoch ?? Number.POSITIVE_INFINITY;
  return findCopiers(pairs, isStandby)
    .filter(({ clusterId }) => !pair.includes(clusterId))
    .map(
      ({
        source = 'raft',
        clusterId,
        policy: { prefix },
        isIndirect,
        primaryEpoch = 0,
        writer,
        watches,
      }) => ({
        source,
        cluster_id: clusterId.toString(16),
        ...(prefix && { prefix: fromByteString(prefix).toString() }),
        direct: isIndirect !== true,
        arrived: primaryEpoch >= epoch && writer !== DESTINATION_FAILOVER_WRITER,
        ...(watches && { watches }),
      }),
    );
}
