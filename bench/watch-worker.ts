// Watches a prefix in its own process, because a pause of the benchmark's process would count as lag.
// Its arguments are an endpoint and the prefix. It sends batches of Arrivals, the first one once it watches.
import { Etcd3 } from 'etcd3';
import { nowMs } from './measure.ts';

const SEND_MS = 250;

/** The number at the start of a value, and when it was seen. */
export type Arrival = readonly [number: number, atMs: number];

const [endpoint = '', prefix = ''] = process.argv.slice(2);
const batch: Arrival[] = [];
const watcher = await new Etcd3({ hosts: endpoint }).watch().prefix(prefix).create();
watcher.on('put', ({ value }) => {
  batch.push([Number.parseInt(value.toString('latin1', 0, 16), 10), nowMs()]);
});
process.on('disconnect', () => process.exit());
setInterval(() => process.send?.(batch.splice(0)), SEND_MS);
