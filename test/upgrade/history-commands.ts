// Reads a sample's history with `history` and `restore`.
import { join } from 'node:path';
import { binariesFor } from '../kit/binaries.ts';
import { cleanEnvironment, onLoopback } from '../kit/cluster.ts';
import { freePort } from '../kit/ports.ts';
import { runCommand } from '../kit/run-command.ts';
import type { Sample } from './sample.ts';
import { SampleServer } from './sample-server.ts';

/** A sample ages, and `run` would delete what is older than the retention it was recorded with. */
export const KEEP_HISTORY = '--history-retention=876000h';

interface Write {
  readonly timeline: number;
  readonly key: string;
  /** undefined for a deletion. */
  readonly value: string | undefined;
}

export async function listWrites(sample: Sample, ...filters: string[]): Promise<Write[]> {
  const flags = ['--json', '--values', `--data-dir=${sample.dataDir()}`];
  const lines = (await sample.output(['history', ...flags, ...filters])).trim().split('\n');
  return lines
    .map(line => JSON.parse(line))
    .filter(({ type }) => type === 'put' || type === 'delete')
    .filter(({ key }) => !key.startsWith('__etcd_syncer__/primary/'))
    .map(({ type, timeline, key, value_base64 }) => ({
      timeline,
      key,
      value: type === 'put' ? atob(value_base64) : undefined,
    }));
}

/** Restores a revision, starts etcd on the result, and reads a key there. */
export async function restoredValue(
  sample: Sample,
  revision: number,
  key: string,
): Promise<string | undefined> {
  const name = `restored-${revision}`;
  const file = join(sample.dir, `${name}.db`);
  const flags = [`--data-dir=${sample.dataDir()}`, `--out=${file}`];
  await sample.output(['restore', `--revision=${revision}`, ...flags]);
  const { etcd, etcdctl } = await binariesFor('3.5');
  const server = new SampleServer(
    name,
    etcd,
    sample.dir,
    onLoopback(await freePort(), await freePort()),
    [],
  );
  const member = [
    `--name=${name}`,
    `--data-dir=${server.dataDir}`,
    `--initial-cluster=${name}=${server.peerUrl}`,
    `--initial-advertise-peer-urls=${server.peerUrl}`,
  ];
  await runCommand(etcdctl, ['snapshot', 'restore', file, ...member], { env: cleanEnvironment() });
  try {
    await server.startAndWait();
    return (await server.get(key))?.value;
  } finally {
    await server.stop('SIGKILL');
  }
}
