import { utf8ToByteString } from '../../base/model/bytes.ts';
import { diskSpaceShortage } from '../../base/util/files.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { toId, toNumber } from '../../etcd/client/int64.ts';
import { formatId } from '../../transport/peer-http.ts';

/*
 * Checks that the old source can be seeded from the promoted cluster. They run in the plan, and
 * again before the point of no return, because a resumed failback is not planned again.
 */

export const OVERWRITE_ANYWAY = '`etcd-syncer failback --common-revision=0`';

export interface PromotedState {
  readonly clusterId: bigint;
  readonly revision: number;
  readonly databaseBytes: number;
  readonly version: string;
  readonly leader?: bigint | undefined;
}

export interface SeedingNeeds {
  readonly clusterId: bigint;
  readonly commonRevision: number;
  /** A directory on the disk of --data-dir. */
  readonly dir: string;
  /** The size of the old source's data that is still to be saved there. */
  readonly unsavedBytes: number;
}

/** The linearizable read needs a leader. */
export async function readPromoted(client: EtcdClient, config: Config): Promise<PromotedState> {
  const key = utf8ToByteString(config.checkpointPrefix);
  const { clusterId, revision } = await readHeader(client, key);
  const { dbSize, version, leader } = await client.status();
  return {
    clusterId,
    revision,
    databaseBytes: toNumber(dbSize),
    version,
    leader: toId(leader) || undefined,
  };
}

/** Returns the reasons why the old source must not be overwritten, each with its remedy. */
export async function seedingProblems(
  { clusterId, revision, databaseBytes }: PromotedState,
  needs: SeedingNeeds,
): Promise<readonly string[]> {
  if (clusterId !== needs.clusterId)
    return [
      `the promoted cluster was cluster ${formatId(needs.clusterId)}, but its client URLs now lead to cluster ${formatId(clusterId)}: check them`,
    ];
  // Seeding keeps the downloaded snapshot and a rewritten copy (seeding/seeder.ts).
  const shortage = await diskSpaceShortage(needs.dir, needs.unsavedBytes + 2 * databaseBytes);
  return [
    revision < needs.commonRevision &&
      `the promoted cluster is at revision ${revision}, below the common revision ${needs.commonRevision}, so it has lost data and the old primary may have the only copy: to overwrite the old primary anyway, pass the last revision that both still share as --common-revision or, if there is none, run ${OVERWRITE_ANYWAY}`,
    shortage !== undefined &&
      `the data directory has no room for the old primary's data plus twice the promoted cluster's database (${shortage}): free up space or enlarge the disk`,
  ].filter(problem => problem !== false);
}
