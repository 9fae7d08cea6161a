import { expect, test } from 'vitest';
import { SyncerError } from '../../../src/base/errors/errors.ts';
import { assessReach, canTakeOver } from '../../../src/cli/fence/assess-reach.ts';
import { chooseFenced, fenceRules } from '../../../src/cli/fence/rules.ts';
import { assessKit } from '../../../src/cli/kit/assess-kit.ts';
import { type ClusterView, unseen } from '../../../src/clusters/primary/decide.ts';
import type { PairReading } from '../../../src/clusters/primary/roles.ts';
import { chooseSide } from '../../../src/replica/standby-only/find-standby.ts';
import { A, B, names } from './views.ts';

const DOWN = { view: unseen(), memberUrls: [], error: new SyncerError('PEER_UNREACHABLE', 'down') };
const up = (clusterId: bigint, facts: Partial<ClusterView> = {}) => ({
  view: { ...unseen(clusterId), term: 2, ...facts },
  memberUrls: [],
});
const follows = (
  source: bigint,
  state: 'following' | 'rehearsing' | 'promoting' = 'following',
) => ({
  follows: [{ source, state }],
});
const promoted = (primary: bigint, standby: bigint, epoch: number) => ({
  records: [names(primary, standby, epoch)],
});

// biome-ignore format: a table
const CASES = [
  // The pair, its source and destination, what the kit promotes, the fenced cluster, and the kit's verdict.
  ['replicates', up(A), up(B, follows(A)), 'destination', 'source', 'good'],
  ['has lost its primary', DOWN, up(B, follows(A)), 'destination', 'source', 'bad'],
  ['has lost its standby', up(A), DOWN, 'destination', undefined, 'bad'],
  ['has lost both', DOWN, DOWN, 'destination', undefined, 'bad'],
  ['was never set up', up(A), up(B), 'destination', undefined, 'bad'],
  ['is reversed', up(A, follows(B)), up(B, promoted(B, A, 1)), 'serving', 'destination', 'good'],
  ['is reversed, and has lost its primary', up(A, follows(B)), DOWN, 'source', 'destination', 'bad'],
  ['is reversed, and has lost its standby', DOWN, { ...up(B, promoted(B, A, 1)), hasLearner: true }, 'destination', undefined, 'bad'],
  ['has failed over, and has lost its old primary', DOWN, up(B, promoted(B, A, 1)), 'destination', 'source', 'bad'],
  ['rehearses in reverse', up(A, follows(B, 'rehearsing')), up(B), 'source', 'destination', 'warning'],
  ['is being promoted in reverse', up(A, follows(B, 'promoting')), up(B), 'source', 'destination', 'bad'],
  ['is switching over', up(A, follows(B)), up(B, follows(A)), 'destination', 'source', 'good'],
  ['has failed over', up(A), up(B, promoted(B, A, 1)), 'destination', 'source', 'bad'],
  ['has failed over twice', up(A, promoted(A, B, 2)), up(B, promoted(B, A, 1)), 'source', 'destination', 'bad'],
  ['has a copier, and no standby', up(A, { ...follows(0xcn), ...promoted(A, B, 2) }), DOWN, 'source', 'destination', 'bad'],
  ['has conflicting records', up(A, promoted(A, B, 1)), up(B, promoted(B, A, 1)), 'destination', undefined, 'bad'],
] as const;

const statusOf = (pair: PairReading, facts = {}) =>
  assessKit({
    pair,
    names: { source: 'a', destination: 'b' },
    endpoints: { source: [], destination: [] },
    deadUrls: { source: [], destination: [] },
    findings: [],
    ...facts,
  });

test.each(CASES)('a pair that %s', (_, source, destination, promotes, fenced, verdict) => {
  const pair = { source, destination };
  expect(chooseSide(pair, 'promotion')).toBe(promotes);
  const fence = () => chooseFenced(pair);
  if (fenced) expect(fence()).toBe(fenced);
  else expect(fence).toThrow(expect.objectContaining({ code: 'PROMOTE_FENCE_FAILED' }));
  const status = statusOf(pair);
  expect(status.verdict.state).toBe(verdict);
  expect(status.kit.primary.cluster === undefined).toBe(fenced === undefined);
});

test('a kit is outdated if it names a dead address, or cannot log in at the primary', () => {
  const pair = { source: up(A), destination: up(B, follows(A)) };
  const deadUrls = { source: ['https://a9:2379'], destination: [] };
  expect(statusOf(pair, { deadUrls }).verdict).toMatchObject({
    state: 'warning',
    text: expect.stringContaining('https://a9:2379'),
    action: expect.stringMatching(/^If a member is stopped, start it\. .*init --renew/),
  });
  const error = new SyncerError('SOURCE_UNAUTHORISED', 'rejected');
  expect(statusOf({ ...pair, source: { ...DOWN, error } })).toMatchObject({
    kit: { failover: { state: 'good' } },
    verdict: { state: 'warning', code: 'SOURCE_UNAUTHORISED' },
  });
});

test.each([
  [['http://a1:2379'], 'warning'],
  [['http://a1:2379', 'http://a2:2379'], 'good'],
  [['http://balancer:2379'], 'good'],
])('a kit that names %j of two members is %s', (source, state) => {
  const memberUrls = [['http://a1:2379'], ['http://a2:2379']];
  const pair = { source: { ...up(A), memberUrls }, destination: up(B, follows(A)) };
  expect(statusOf(pair, { endpoints: { source, destination: [] } }).verdict.state).toBe(state);
});

test('a fence must leave a standby open, or a cluster that has just been promoted', () => {
  expect(canTakeOver('destination', up(B, follows(A)))).toBe(true);
  expect(canTakeOver('destination', up(B, promoted(B, A, 1)))).toBe(true);
  expect(canTakeOver('destination', { ...up(B, promoted(B, A, 1)), hasLearner: true })).toBe(false);
  expect(canTakeOver('source', up(A))).toBe(false);
});

test('a fence covers both families, and spares an address that both clusters have', () => {
  const at = (host: string) => ({ host, port: 2379 });
  const rules = fenceRules([at('10.0.0.1'), at('fd00::1'), at('10.9.9.9')], [at('10.9.9.9')]);
  expect(rules).toContain('elements = { 10.0.0.1 . 2379 }');
  expect(rules).toContain('elements = { fd00::1 . 2379 }');
  expect(() => fenceRules([at('10.9.9.9')], [at('10.9.9.9')])).toThrow();
});

test.each([
  [['fenced', 'fenced'], ['open', 'silent'], 'source'],
  [['open'], ['fenced'], 'destination'],
  [['fenced', 'open'], ['open'], undefined],
  [['fenced', 'silent'], ['open'], undefined],
  [['fenced', 'refused'], ['open'], undefined],
  [['fenced'], ['refused'], undefined],
] as const)(
  'connections that end as %j and %j show a fence of %s',
  (source, destination, fenced) => {
    const found = <T>(results: readonly T[]) => new Map(results.map((each, i) => [`${i}`, each]));
    expect(assessReach({ source: found(source), destination: found(destination) }).fenced).toBe(
      fenced,
    );
  },
);
