import { expect, test } from 'vitest';
import { createLogger } from '../../src/base/logger.ts';
import type { Member } from '../../src/base/model/changes.ts';
import { loadConfig } from '../../src/config/load.ts';
import {
  chooseAddedLearner,
  findAddedLearner,
  type LearnerEvidence,
  refuseUncertifiedLearner,
} from '../../src/init/added-learner.ts';
import { plan } from '../../src/init/plan.ts';
import { adviseAdding } from '../../src/learner/membership/source-members.ts';
import { type Case, factsOf } from './facts.ts';

const URL = 'http://10.1.0.9:2400';
const VOTER = {
  id: 1n,
  name: 'a1',
  peerUrls: ['http://10.0.0.1:2380'],
  clientUrls: [],
  isLearner: false,
};

function learnerAt(url: string, rest: Partial<Member> = {}): Member {
  return { id: 7n, name: '', peerUrls: [url], clientUrls: [], isLearner: true, ...rest };
}

function beside(...others: Member[]): Pick<LearnerEvidence, 'members'> {
  return { members: [VOTER, ...others] };
}

const LOOPBACK = beside(learnerAt('http://127.0.0.1:2400'));

test.each<[string, Partial<LearnerEvidence>, bigint | undefined]>([
  ['an unstarted learner at this host', {}, 7n],
  ['a learner at another host', beside(learnerAt('http://10.1.0.8:2400')), undefined],
  [
    'a learner that also has another host',
    beside(learnerAt(URL, { peerUrls: [URL, 'http://other:1'] })),
    undefined,
  ],
  ['an unstarted voter', beside(learnerAt(URL, { isLearner: false })), undefined],
  ['an etcd server that has started', beside(learnerAt(URL, { name: 'a2' })), undefined],
  ['an etcd-syncer that has started', { silentIds: [] }, undefined],
  ["another configuration's port", { takenPorts: [2400] }, undefined],
  [
    'two candidates',
    beside(learnerAt(URL), learnerAt('http://10.1.0.9:2500', { id: 8n })),
    undefined,
  ],
  ["a loopback address of the primary's host", LOOPBACK, undefined],
  [
    'a loopback address beside the primary',
    { ...LOOPBACK, ownHosts: ['127.0.0.1', '10.0.0.1'] },
    7n,
  ],
  ["the data directory's running learner", { storedId: 7n, silentIds: [], takenPorts: [2400] }, 7n],
])('the choice for %s', (_, evidence, id) => {
  const chosen = chooseAddedLearner({
    ...beside(learnerAt(URL)),
    endpoints: ['http://10.0.0.1:2379'],
    storedId: undefined,
    ownHosts: ['10.1.0.9', '127.0.0.1'],
    takenPorts: [],
    silentIds: [7n, 8n],
    ...evidence,
  });
  expect(chosen?.id).toBe(id);
});

test('a search that fails is an error, and does not mean that there is no learner', async () => {
  const flags = { sourceEndpoints: 'https://127.0.0.1:1', sourceCacert: '/nonexistent/ca.crt' };
  const logger = createLogger({ level: 'silent', format: 'json' });
  const context = { config: loadConfig(flags, {}), environment: {}, logger };
  await expect(findAddedLearner(context, '/nonexistent/a.yaml')).rejects.toThrow('ca.crt');
});

function settingsFor(url: string, given: Case['given'] = {}): object {
  const { choices } = plan({ ...factsOf({ given }), learnerUrls: [url] });
  return Object.assign({}, ...choices.map(({ settings }) => settings));
}

test("init writes that learner's URL, unless it was given one", () => {
  expect(settingsFor(URL)).toMatchObject({ source: 'raft', listenPeerUrls: [URL] });
  expect(settingsFor('http://syncer:2400')).toMatchObject({
    listenPeerUrls: ['http://0.0.0.0:2400'],
    initialAdvertisePeerUrls: ['http://syncer:2400'],
  });
  const given = { listenPeerUrls: ['http://10.1.0.9:2500'] };
  expect(settingsFor(URL, given)).toMatchObject(given);
});

test('the file stays the same once --join has added the learner', () => {
  const joined = plan({ ...factsOf({}), learnerUrls: ['http://10.1.0.9:2390'] });
  expect(joined.choices).toEqual(plan(factsOf({})).choices);
});

test("init refuses to issue a certificate that lacks the learner's name", () => {
  const facts = { ...factsOf({}), learnerUrls: ['https://syncer:2400'] };
  expect(() => refuseUncertifiedLearner(facts, ['10.1.0.9'])).toThrow(
    '--initial-advertise-peer-urls=https://syncer:2400',
  );
  expect(() => refuseUncertifiedLearner(facts, ['10.1.0.9', 'syncer'])).not.toThrow();
});

test('`member add` is advised only while a learner slot is free', () => {
  const addition = {
    name: 'x',
    peerUrls: ['http://10.1.0.9:2390'],
    endpoints: [],
    ...beside(learnerAt(URL)),
  };
  const refused = adviseAdding({ ...addition, maxLearners: 1 });
  expect(refused).toEqual({ text: expect.stringContaining(URL), details: {} });
  expect(refused.text).not.toContain('member add');
  expect(adviseAdding({ ...addition, maxLearners: 2 }).text).toBe(
    'run: etcdctl member add x --learner --peer-urls=http://10.1.0.9:2390',
  );
});
