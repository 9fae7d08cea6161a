import { Command } from 'commander';
import { expect, test } from 'vitest';
import { addEtcdctlFlags, translateFlags } from '../../src/cli/history/etcdctl-flags.ts';
import { applyVariables, type Invocation } from '../../src/cli/history/etcdctl-variables.ts';
import { addInputFlags } from '../../src/cli/history/flags.ts';
import { addSelectionFlags } from '../../src/cli/history/selection.ts';

const FILE = process.execPath;

function translate(line: string, environment: NodeJS.ProcessEnv = {}) {
  const args = line.split(' ');
  const program = new Command().exitOverride();
  const command = addInputFlags(program.command(args[0] ?? ''));
  if (args[0] !== 'restore') addSelectionFlags(command);
  addEtcdctlFlags(command.option('--source-cert <file>').option('--source-key <file>'));
  command.option('--apply');
  program.parse(args, { from: 'user' });
  return translateFlags(command, environment);
}

test.each<[string, NodeJS.ProcessEnv, object]>([
  ['undo --cert=c --key=k', {}, { sourceCert: 'c', sourceKey: 'k', key: [] }],
  [`undo --key=/a --cert=c --key=${FILE}`, {}, { sourceCert: 'c', sourceKey: FILE, key: ['/a'] }],
  ['undo --cert=c --key=/a', { ETCDCTL_KEY: 'k' }, { sourceCert: 'c', key: ['/a'] }],
  [`undo --key=${FILE} --user=deploy`, {}, { key: [FILE], user: ['deploy'] }],
  [`undo --source-cert=c --source-key=k --key=${FILE}`, {}, { key: [FILE] }],
  [`undo --key=${FILE}`, { ETCDCTL_CERT: 'c', ETCDCTL_KEY: 'k' }, { key: [FILE] }],
  [
    'undo --endpoints=b:1 --cacert=ca',
    { ETCD_SYNCER_DEST_ENDPOINTS: 'https://b:1' },
    { destCacert: 'ca' },
  ],
  ['restore --key=k --user=root:pw', {}, { sourceKey: 'k', sourceUser: 'root:pw', key: [] }],
])('the flags of %s with %j', (line, environment, expected) => {
  expect(translate(line, environment)).toEqual(expected);
});

test.each([
  ['undo --user root:hunter2 --user=deploy', 'undo --source-user=root --user=deploy'],
  ['undo --user=root --password hunter2 --match=*', "undo --source-user=root --match='*'"],
  ['history --from-cluster --user=root', 'history --from-cluster --source-user=root'],
  [
    'undo --endpoints=http://u:hunter2@a:1 --user=u:hunter2',
    'undo --endpoints=http://a:1 --source-user=u',
  ],
  [`undo --source-cert=c --key=${FILE}`, `undo --source-cert=c --source-key=${FILE}`],
  ['restore --user=root --password=hunter2', 'restore --user=root'],
])('%s is corrected, without a password', (line, corrected) => {
  expect(() => translate(line)).toThrow(`\n  etcd-syncer ${corrected}`);
  expect(() => translate(line)).not.toThrow('hunter2');
});

test('a corrected command only plans if its cluster depends on a variable', () => {
  const environment = { ETCDCTL_ENDPOINTS: 'a:1' };
  expect(() => translate('undo --apply --user=u:p', environment)).toThrow('undo --source-user=u\n');
  expect(() => translate('undo --apply --user=u:p --endpoints=a:1', environment)).toThrow(
    'undo --apply --source-user=u --endpoints=a:1\n',
  );
});

const LOGIN = { ETCDCTL_CACERT: 'ca', ETCDCTL_USER: 'root', ETCDCTL_PASSWORD: 'hunter2' };
const ALL = { sourceCacert: 'ca', sourceUser: 'root:hunter2' };

test.each<[string, Partial<Invocation>, string | undefined, object, string]>([
  ['no target', {}, 'https://a:1', ALL, 'using ETCDCTL_ENDPOINTS'],
  ['their own endpoint', { flags: { endpoints: 'a:1' } }, 'https://a:1', ALL, 'using'],
  ['another endpoint', { flags: { endpoints: 'a:1,b:1' } }, 'a:1,b:1', {}, 'b:1 is not in'],
  [
    'their endpoint without TLS',
    { flags: { endpoints: 'http://a:1' } },
    'http://a:1',
    {},
    'ignoring',
  ],
  [
    'no endpoint of their own',
    { environment: LOGIN, flags: { endpoints: 'b:1' } },
    'b:1',
    ALL,
    'using',
  ],
  ['no endpoint at all', { environment: LOGIN }, '127.0.0.1:2379', ALL, 'default endpoint'],
  [
    'SRV discovery',
    { environment: { ...LOGIN, ETCDCTL_DISCOVERY_SRV: 'x' } },
    undefined,
    {},
    'SRV records',
  ],
  [
    'a data directory',
    { target: '--data-dir=d', flags: { fromCluster: true } },
    undefined,
    {},
    'uses --data-dir=d',
  ],
  [
    'a pair',
    { target: '--config=c', hasPair: true, flags: { endpoints: 'a:1' } },
    'a:1',
    {},
    'uses --config=c',
  ],
  [
    'another user',
    { credentials: { sourceUser: 'app' } },
    'https://a:1',
    { sourceCacert: 'ca' },
    'ignoring ETCDCTL_USER, ETCDCTL_PASSWORD',
  ],
  [
    'a PKI folder',
    { flags: { sourcePki: 'pki' } },
    'https://a:1',
    { sourceUser: ALL.sourceUser },
    'ignoring ETCDCTL_CACERT',
  ],
])("etcdctl's variables with %s", (_, given, urls, credentials, note) => {
  const environment = { ...LOGIN, ETCDCTL_ENDPOINTS: 'a:1' };
  const plain = { flags: {}, environment, credentials: {}, target: undefined, hasPair: false };
  const { endpoints, added, notes } = applyVariables({ ...plain, ...given });
  expect([endpoints?.join(), added]).toEqual([urls, credentials]);
  expect(notes.join()).toContain(note);
  expect(notes.join()).not.toContain('hunter2');
});

test.each<NodeJS.ProcessEnv>([
  { ETCDCTL_ENDPOINTS: 'a:1, b:1/,', ETCDCTL_CACERT: 'ca' },
  { ETCDCTL_ENDPOINTS: 'a:1', ETCDCTL_INSECURE_TRANSPORT: 'false' },
  { ETCDCTL_ENDPOINTS: ':1' },
  { ETCDCTL_ENDPOINTS: 'HTTPS://a:1' },
  { ETCDCTL_CACERT: 'ca' },
])('the variables %j still apply once their endpoints are named', variables => {
  const environment = { ...variables, ETCDCTL_USER: 'root' };
  const plain = { flags: {}, environment, credentials: {}, target: undefined, hasPair: false };
  const { endpoints = [], added } = applyVariables(plain);
  const named = applyVariables({ ...plain, flags: { endpoints: endpoints.join() } });
  expect(added.sourceUser).toBe('root');
  expect([named.endpoints, named.added]).toEqual([endpoints, added]);
});
