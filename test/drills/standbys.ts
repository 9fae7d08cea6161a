import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import { bootstrapStandby, restoreAll } from '../kit/new-standby.ts';
import type { Pair } from '../kit/pair.ts';

/** A way to set up a standby, which determines how its revisions relate to the source's. */
export interface Standby {
  readonly name: string;
  /** Prepares the pair's empty destination just before etcd-syncer first starts. */
  prepare(pair: Pair, programs: EtcdBinaries): Promise<void>;
}

export const STANDBYS: readonly Standby[] = [
  { name: 'written by run', prepare: async () => undefined },
  { name: 'made of a snapshot', prepare: restoreFromSnapshot },
];

/** Follows "Seed a new standby" in docs/2-set-up/mirror-mode.md. */
async function restoreFromSnapshot(pair: Pair, programs: EtcdBinaries): Promise<void> {
  const { source, destination, syncer } = pair;
  const { members } = destination;
  await Promise.all(members.map(member => member.stop()));
  for (const { dataDir } of members) rmSync(dataDir, { recursive: true });
  const file = join(dirname(members[0]?.dataDir ?? ''), 'standby.db');
  const { commands } = await bootstrapStandby([
    '--from-source',
    `--source-endpoints=${source.endpoints.join()}`,
    `--data-dir=${syncer.dataDir}`,
    `--standby-out=${file}`,
    `--initial-cluster=${members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`,
  ]);
  await restoreAll(programs, commands, members);
  for (const member of members) member.start();
  await destination.ready();
}
