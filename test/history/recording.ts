import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Writer } from '../../src/etcd/wire/cursor.ts';
import { listHistory } from '../../src/history/list.ts';
import { LogTap } from '../../src/history/record/log-tap.ts';
import type { Target } from '../../src/history/replay/target.ts';
import { Workspace } from '../../src/history/replay/workspace.ts';
import { readTimelines } from '../../src/history/restore/inherited-base.ts';
import { restore } from '../../src/history/restore/restore.ts';
import type { Selection } from '../../src/history/selection.ts';
import { listTimelines } from '../../src/history/store/layout.ts';
import type { Switchover } from '../../src/history/store/switchover.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { closeStorage, openStorage, type Storage } from '../../src/storage/data-dir/storage.ts';

export const CLUSTER_ID = 7n;

export const request = (field: number, body: Writer) =>
  new Writer(32).bytesField(field, body.take()).bytesField(100, Uint8Array.of(8, 1)).take();
export const put = (key: string, value = 'v') =>
  request(4, new Writer(32).textField(1, key).textField(2, value));
export const del = (key: string) => request(5, new Writer().textField(1, key));
export const compact = (revision: number) => request(7, new Writer().uintField(1, revision));

/** A real log and its history, without a source. */
export class Recording {
  readonly dataDir = new DataDir(mkdtempSync(join(tmpdir(), 'etcd-syncer-history-')));
  readonly failures: unknown[] = [];
  tap: LogTap | undefined;
  #storage: Storage | undefined;
  #restores = 0;

  get log() {
    if (this.#storage === undefined) throw new Error('the log is closed');
    return this.#storage.log;
  }

  /** @param switchover opens the log of its new source */
  async open(
    switchover?: Switchover,
    clusterId = switchover?.to.clusterId ?? CLUSTER_ID,
  ): Promise<this> {
    const dataDir = this.dataDir.afterSwitchovers(switchover ? 1 : 0);
    mkdirSync(dataDir.path, { recursive: true });
    this.#storage = await openStorage(dataDir, clusterId, 2 ** 30, () => undefined);
    const source = {
      ...this.#storage,
      clusterId,
      minLeaseTtl: 2,
      versions: async () => [],
      download: () => Promise.reject(new Error('there is no source')),
    };
    this.tap = new LogTap(
      this.dataDir.timelines,
      source,
      error => this.failures.push(error),
      () => switchover,
    );
    this.tap.start();
    return this;
  }

  async close(): Promise<void> {
    if (this.#storage !== undefined) await closeStorage(this.#storage);
    this.#storage = undefined;
  }

  /** Writes the requests to a segment of their own. */
  async append(
    requests: readonly Uint8Array[],
    {
      after = this.log.lastIndex,
      term = 1,
      commit = after + requests.length,
    }: Partial<Record<'after' | 'term' | 'commit', number>> = {},
  ): Promise<void> {
    this.log.append(requests.map((data, i) => ({ type: 0, term, index: after + 1 + i, data })));
    this.log.setHardState({ term, vote: 0n, commit });
    await this.log.sync();
    this.log.endSegment();
  }

  async folder() {
    const folder = (await listTimelines(this.dataDir.timelines)).at(-1);
    if (folder === undefined) throw new Error('there is no timeline');
    return folder;
  }

  /** Returns "REVISION KEYS" for each entry, with a question mark if it is uncertain. */
  async list(filter: Selection = {}): Promise<string[]> {
    using workspace = await this.#workspace();
    const lines: string[] = [];
    const timelines = await readTimelines(this.dataDir.timelines, workspace);
    for await (const item of listHistory(timelines, filter, workspace)) {
      if (item.kind === 'gap') lines.push('gap');
      if (item.kind === 'entry')
        lines.push(
          `${item.revision} ${item.writes.map(({ key }) => key)}${item.uncertainty ? '?' : ''}`,
        );
    }
    return lines;
  }

  async restore(target: Target, isBase = false) {
    using workspace = await this.#workspace();
    const out = join(this.dataDir.path, `restored-${++this.#restores}.db`);
    const timelines = await readTimelines(this.dataDir.timelines, workspace);
    return { out, ...(await restore(timelines, { target, out, workspace, isBase })) };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
    rmSync(this.dataDir.path, { recursive: true, force: true });
  }

  #workspace(): Promise<Workspace> {
    return Workspace.create({ parent: this.dataDir.path, historyRoot: undefined });
  }
}
