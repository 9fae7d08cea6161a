import { expect } from 'vitest';
import { run } from '../history/commands.ts';
import type { EtcdCluster } from '../kit/cluster.ts';

export type Ctl = (args: readonly string[], input?: string) => Promise<string>;

export function ctlOf(cluster: EtcdCluster): Ctl {
  return (args, input) => cluster.etcdctl([...args], input);
}

/** Runs each `KEY=VALUE` as a put, and each `KEY` as a delete. A key may have escapes such as \x00. */
export async function write(ctl: Ctl, ...changes: string[]): Promise<void> {
  for (const change of changes) {
    const [key, value] = change.split('=');
    const request = value === undefined ? `del "${key}"` : `put "${key}" "${value}"`;
    await ctl(['txn'], `\n${request}\n\n\n`);
  }
}

export async function headerOf(ctl: Ctl): Promise<{ id: string; revision: number }> {
  const text = await ctl(['get', 'none', '-w', 'json']);
  const id = BigInt(/"cluster_id":(\d+)/.exec(text)?.[1] ?? '').toString(16);
  return { id, revision: JSON.parse(text).header.revision };
}

/** Returns the values under a prefix, by the rest of their keys. */
export async function dataOf(ctl: Ctl, prefix: string): Promise<Record<string, string>> {
  const { kvs = [] } = JSON.parse(await ctl(['get', '--prefix', prefix, '-w', 'json']));
  return Object.fromEntries(
    kvs.map((kv: { key: string; value: string }) => [
      atob(kv.key).slice(prefix.length),
      atob(kv.value),
    ]),
  );
}

/** Runs `undo`, and returns its report, with the actions by the last part of each key. */
export async function undo(exitCode: number, ...args: string[]) {
  const { code, stdout, stderr } = await run('undo', '--json', ...args);
  expect(code, stdout + stderr).toBe(exitCode);
  const report = JSON.parse(stdout);
  const actions = report.keys.map((each: { key_base64: string; action: string }) => [
    atob(each.key_base64).replace(/.*\//, ''),
    each.action,
  ]);
  return { ...report, actions: Object.fromEntries(actions) };
}
