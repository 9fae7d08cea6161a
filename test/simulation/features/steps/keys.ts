import assert from 'node:assert/strict';
import { required } from '../../../../src/base/util/required.ts';
import { type AppliedState, liveValues } from '../../etcd/applied-state.ts';
import { ModelClient, type Result } from '../../etcd/client.ts';
import { ALL_KEYS } from '../../etcd/store/store.ts';
import type { KeyValue } from '../../etcd/wire/kv.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { type ClusterName, clusterOf, idOf, stateAt, storeAt } from './clusters.ts';
import { times, untilSame } from './flow.ts';

/*
 * A script's own requests, and the keys that it expects. `Judge` does not know of these writes, but
 * it compares the clusters under APP_PREFIX.
 */

/** Values by the part of their keys that follows a prefix. */
export type Values = Readonly<Record<string, string>>;

/** etcd-syncer keeps its checkpoints and records under this prefix. */
export const CHECKPOINT_PREFIX = '__etcd_syncer__/';

export const checkpointKey = (stage: Stage): string => CHECKPOINT_PREFIX + idOf(stage, 'primary');

/** Returns the checkpoint at the standby. */
export function checkpointOf(stage: Stage): { key: string; value: string } {
  const key = checkpointKey(stage);
  return { key, value: required(storeAt(stage, 'standby').get(key), key).value };
}

/** Chooses an intact member, and one that is up if there is any. */
export function clientAt(stage: Stage, cluster: ClusterName): ModelClient {
  const { dice, corrupt } = stage.world;
  const intact = clusterOf(stage, cluster).members.filter(member => !corrupt.has(member));
  const up = intact.filter(({ isUp }) => isUp);
  return new ModelClient(dice.pick(up.length > 0 ? up : intact).clientUrl);
}

/** Sends a request once, which must be acknowledged, and returns the response. */
export const send =
  <T>(cluster: ClusterName, call: (client: ModelClient) => Promise<Result<T>>) =>
  async (stage: Stage): Promise<T> => {
    const result = await call(clientAt(stage, cluster));
    if (result.outcome !== 'acknowledged') throw result.error;
    return result.response;
  };

export const put = (cluster: ClusterName, key: string, value = '1', lease = 0n) =>
  send(cluster, client => client.put({ key, value, lease }));
export const putAll = (cluster: ClusterName, prefix: string, values: Values): Action =>
  inTurn(...Object.entries(values).map(([name, value]) => put(cluster, prefix + name, value)));

export const remove = (cluster: ClusterName, key: string, rangeEnd = '') =>
  send(cluster, client => client.delete({ key, rangeEnd }));
export const removePrefix = (cluster: ClusterName, prefix: string): Action =>
  remove(cluster, prefix, `${prefix}~`);

/** Discards the whole history. */
export const compact =
  (cluster: ClusterName): Action =>
  async stage => {
    const { revision, compacted } = storeAt(stage, cluster);
    if (compacted < revision) await send(cluster, client => client.compact(revision))(stage);
  };

/** Returns the keys with the numbers from `from` up to, but not including, `to`. */
export const numbered = (prefix: string, from: number, to: number, digits = 1): string[] =>
  Array.from({ length: to - from }, (_, i) => prefix + String(from + i).padStart(digits, '0'));

/** Puts a hundred keys in each revision. */
export const fill =
  (cluster: ClusterName, keys: readonly string[], value = '1'): Action =>
  async stage => {
    const puts = keys.map(key => ({ put: { key, value } }));
    while (puts.length > 0)
      await send(cluster, client => client.txn({ success: puts.splice(0, 100) }))(stage);
  };

/** Raises a cluster's revision by `count`. */
export const churn =
  (cluster: ClusterName, count: number, key = 'churn'): Action =>
  stage =>
    Promise.all(Array.from({ length: count }, (_, i) => put(cluster, key, `${i}`)(stage)));

/** The leader then no longer has the entries that a stopped learner needs. */
export const outgrowLog = churn('primary', 20);

/** Writes the key `large` at the primary `count` times. */
export const putLarge = (count: number, bytes = 100_000): Action =>
  times(count, put('primary', 'large', 'x'.repeat(bytes)));

export function valuesIn(state: AppliedState, prefix: string): Values {
  const found = [...liveValues(state)].filter(([key]) => key.startsWith(prefix));
  return Object.fromEntries(found.map(([key, value]) => [key.slice(prefix.length), value]));
}

export const valuesAt = (stage: Stage, cluster: ClusterName, prefix: string): Values =>
  valuesIn(stateAt(stage, cluster), prefix);

/** Returns the applications' keys and values. */
export const dataAt = (stage: Stage, cluster: ClusterName): Map<string, string> =>
  stage.world.dataOf(stateAt(stage, cluster));

/** Returns all keys except etcd-syncer's own. */
export const keysAt = (stage: Stage, cluster: ClusterName): KeyValue[] =>
  storeAt(stage, cluster)
    .range(ALL_KEYS)
    .filter(({ key }) => !key.startsWith(CHECKPOINT_PREFIX));

/** Returns etcd-syncer's own keys. */ export const recordsAt = (
  stage: Stage,
  cluster: ClusterName,
): KeyValue[] => storeAt(stage, cluster).range({ key: '__', rangeEnd: '_`' });

/** Like `recordsAt`, with a line for each key and its value. */
export const recordsTextAt = (stage: Stage, cluster: ClusterName): string =>
  recordsAt(stage, cluster)
    .map(({ key, value }) => `${key} ${value}`)
    .join('\n');

/** Expects exactly these keys under the prefix. */
export const has =
  (cluster: ClusterName, prefix: string, expected: Values): Action =>
  async stage =>
    assert.deepEqual(valuesAt(stage, cluster, prefix), expected);

export const untilHas =
  (cluster: ClusterName, prefix: string, expected: Values): Action =>
  stage =>
    untilSame(stage, () => valuesAt(stage, cluster, prefix), expected);
