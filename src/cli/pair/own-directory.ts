import { SyncerError } from '../../base/errors/errors.ts';
import { SIDES } from '../../base/model/side.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Context } from '../../config/context.ts';
import { nameOfFile, ownNameOf } from '../../config/names.ts';
import { usesStoredOptions } from '../../config/stored-options.ts';
import { addressesOf, describeClusters } from './describe.ts';
import { fileAt, wasRunWith } from './find/candidates.ts';
import { type Match, matchCluster, readStoredIds } from './match-pair.ts';

/* Keeps a configuration file away from a data directory that another pair uses. */

/**
 * Throws CONFIG_INVALID unless the data directory is unused, was last run with this file, or has
 * replicated the file's clusters. A user who cannot read the directory gets nothing from it anyway.
 * Throws DATA_DIR if the answer depends on cluster IDs that cannot be read.
 *
 * @param context with the options of the file alone
 * @param mayReplaceCluster true for a command that can give a pair a new cluster, and checks that
 * itself. It is refused only if all its clusters are known to be others.
 */
export async function requireOwnDirectory(
  context: Context,
  mayReplaceCluster: boolean,
): Promise<void> {
  const { config } = context;
  const { dataDir } = config;
  if (usesStoredOptions(config)) return;
  const lastRun = fileAt(dataDir.options.path).options;
  if (lastRun === undefined || wasRunWith(config.config, dataDir.path)) return;

  // Without these, the addresses of the last run decide.
  const { stored: ids, failure } = await readStoredIds(config);
  const stored = [ids.source, ids.dest].filter(cluster => cluster !== undefined);
  const pair = {
    clusterIds: stored.map(({ cluster_id }) => cluster_id),
    addresses: [
      ...stored.flatMap(({ endpoints }) => endpoints),
      ...Object.values(addressesOf(lastRun)).flat(),
    ],
  };
  const sides = SIDES.filter(side => addressesOf(config)[side].length > 0);
  if (sides.length === 0) return;
  const matches = await Promise.all(sides.map(side => matchCluster(context, side, pair)));
  const hasOtherPrefix = lastRun.checkpointPrefix !== config.checkpointPrefix;
  const otherName = ownNameOf(config) && lastRun.name !== config.name && ownNameOf(lastRun);
  const areAll = (match: Match): boolean => matches.every(each => each === match);
  const isNamed = nameOfFile(String(config.config), ['service'], process.env) !== undefined;
  const override = `If you do mean that directory, add --data-dir=${shellQuote(dataDir.path)}${isNamed ? `, and replace any --name with --config=${shellQuote(String(config.config))}` : ''}`;
  if (failure !== undefined && !(mayReplaceCluster ? matches.includes('same') : areAll('same'))) {
    const text = `the data directory of ${config.config} may belong to another pair (${failure.message}). ${override}`;
    throw new SyncerError('DATA_DIR', text, {}, { cause: failure });
  }
  if (mayReplaceCluster ? !areAll('different') : areAll('same') && !hasOtherPrefix && !otherName)
    return;

  const prefix = hasOtherPrefix ? `, with --checkpoint-prefix=${lastRun.checkpointPrefix}` : '';
  const text = `the data directory of ${config.config} belongs to another pair (${otherName ? `${otherName}: ` : ''}${describeClusters(lastRun, 1)}${prefix}). Give each pair its own data-dir. ${override}`;
  throw new SyncerError('CONFIG_INVALID', text);
}
