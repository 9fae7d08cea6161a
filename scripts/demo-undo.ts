// A step of both demos: keys are deleted by mistake, and `undo` brings them back.
import type { EtcdCluster } from '../test/kit/cluster.ts';
import { outputOf } from '../test/kit/program.ts';
import type { Syncer } from '../test/kit/syncer.ts';
import { until } from '../test/kit/until.ts';

export const KEEP_HISTORY = '--history-retention=24h';

const PREFIX = '/shop/';
const KEYS = { currency: 'EUR', database: 'db1:5432', theme: 'dark' };

export interface Sites {
  readonly source: EtcdCluster;
  readonly destination: EtcdCluster;
  /** Must run with KEEP_HISTORY. */
  readonly syncer: Syncer;
}

/** Throws unless the keys return to both clusters with their values. */
export async function demoUndo(
  { source, destination, syncer }: Sites,
  print: (text: string) => void,
): Promise<void> {
  const read = (cluster: EtcdCluster): Promise<string> =>
    cluster.etcdctl(['get', '--prefix', PREFIX]);
  const untilBothHave = async (keys: string): Promise<void> => {
    for (const cluster of [source, destination])
      await until(async () => (await read(cluster)) === keys, `the expected keys in ${PREFIX}`);
  };
  const show = (...args: string[]): Promise<void> => showCommand(syncer, args, print);

  for (const [name, value] of Object.entries(KEYS))
    await source.etcdctl(['put', PREFIX + name, value]);
  const before = await read(source);
  await untilBothHave(before);
  // A switchover begins a new timeline, which is of use only once it has a base.
  await untilRecorded(syncer);

  print(`a mistake at the source: etcdctl del --prefix ${PREFIX}, followed by a compaction`);
  const deleted = await source.etcdctl(['del', '--prefix', PREFIX, '-w', 'json']);
  const revision = String(JSON.parse(deleted).header.revision);
  await source.etcdctl(['compact', revision]);
  await untilBothHave('');
  print('        the standby has lost the keys too');
  await untilRecorded(syncer);

  await show('history', '--deletes', `--prefix=${PREFIX}`);
  await show('undo', `--revisions=${revision}`, '--apply', `--endpoints=${source.endpoints[0]}`);
  await untilBothHave(before);
  print('undone: both clusters have the keys again');
}

/** Runs a command, and prints it with its output. */
export async function showCommand(
  { dataDir }: Syncer,
  args: readonly string[],
  print: (text: string) => void,
): Promise<void> {
  print(`etcd-syncer ${args.join(' ')}`);
  const output = await outputOf([...args, `--data-dir=${dataDir}`]);
  for (const line of output.split('\n').filter(Boolean)) print(`        ${line}`);
}

async function untilRecorded(syncer: Syncer): Promise<void> {
  const nowMs = Date.now();
  await syncer.until(({ history }) => Date.parse(history?.windows.at(-1)?.to ?? '') > nowMs);
}
