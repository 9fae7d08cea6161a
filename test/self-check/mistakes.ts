import { expect } from 'vitest';
import type { Semantics } from '../../src/apply/types.ts';
import type { Mutation } from '../kit/test-bundle.ts';
import { bytes, PASSWORD, type Primary, put, range } from './primary.ts';

/** A way to make the model of etcd wrong, and requests for which that matters. */
export interface Mistake {
  readonly mutation: Mutation;
  readonly version?: string;
  readonly members?: number;
  readonly flags?: readonly string[];
  readonly provoke: (primary: Primary) => Promise<unknown>;
  /** `harmless` means that the standby gets the right data anyway. Defaults to `repaired`. */
  readonly outcome?: 'harmless' | 'warning' | 'stopped';
}

function wrongRow<Name extends keyof Semantics>(name: Name, value: Semantics[Name]): Mutation {
  const search = 'export function semanticsOf(version: string): Semantics {';
  const wrong = `return { ...rightSemanticsOf(version), ${name}: ${JSON.stringify(value)} };`;
  const replace = `${search} ${wrong} }\nfunction rightSemanticsOf(version: string): Semantics {`;
  return { file: 'src/apply/semantics.ts', search, replace };
}

async function denied(answer: Promise<string>): Promise<void> {
  expect(await answer).toContain('permission denied');
}

async function grant(primary: Primary, name: string, key: string, end: string, type = 'Readwrite') {
  const perm = { permType: type, ...range(key, end) };
  return await primary.as('root', 'Auth/RoleGrantPermission', { name, perm });
}

async function leaseWith(primary: Primary, ID: string, ...keys: string[]): Promise<void> {
  await primary.root('Lease/LeaseGrant', { ID, TTL: 3_600 });
  for (const key of keys) await primary.root('KV/Put', put(key, { lease: ID }));
}

const nestedPut = (key: string) => ({ request_txn: { success: [{ request_put: put(key) }] } });
const FUTURE_READ = { request_range: { key: bytes('x/1'), revision: '99999999' } };

/** Either branch creates one revision, so only the keys show which was taken. */
function branchOn(compare: object): Mistake['provoke'] {
  return primary =>
    primary.root('KV/Txn', {
      compare: [compare],
      success: [{ request_put: put('x/then') }],
      failure: [{ request_put: put('x/else') }],
    });
}

/** One for each row of the table of behaviors. */
export const WRONG_ROWS: Record<keyof Semantics, Mistake> = {
  stripTopLevelRanges: {
    mutation: wrongRow('stripTopLevelRanges', true),
    version: '3.7.1',
    members: 3,
    provoke: primary =>
      primary.as('root', 'KV/Txn', { success: [{ request_put: put('x/new') }, FUTURE_READ] }),
  },
  alarmReplacesApplier: {
    mutation: wrongRow('alarmReplacesApplier', false),
    version: '3.5.30',
    provoke: async primary => {
      await primary.alarm('Activate', 'Nospace');
      await primary.alarm('Activate', 'Corrupt');
      await primary.alarm('Deactivate', 'Corrupt');
      await primary.root('KV/Put', put('x/new'));
      await primary.alarm('Deactivate', 'Nospace');
    },
  },
  alarmDropsAuth: {
    mutation: wrongRow('alarmDropsAuth', false),
    version: '3.5.30',
    provoke: async primary => {
      await primary.alarm('Activate', 'Nospace');
      expect(await primary.as('tenant', 'KV/DeleteRange', range('x/', 'x0'))).toBe('ok');
      await primary.alarm('Deactivate', 'Nospace');
    },
  },
  nestedTxnAuth: {
    mutation: wrongRow('nestedTxnAuth', false),
    provoke: primary => denied(primary.as('tenant', 'KV/Txn', { success: [nestedPut('x/1')] })),
  },
  putInTxnAuth: {
    mutation: wrongRow('putInTxnAuth', false),
    provoke: async primary => {
      await leaseWith(primary, '7', 'x/leased');
      const success = [{ request_put: put('t/new', { lease: '7' }) }];
      await denied(primary.as('tenant', 'KV/Txn', { success }));
    },
  },
  adminLeaseShortcut: {
    mutation: wrongRow('adminLeaseShortcut', false),
    provoke: async primary => {
      await leaseWith(primary, '7', 'x/leased');
      const outdated = await primary.logIn('root');
      await primary.root('Auth/RoleAdd', { name: 'later' });
      expect(await primary.withToken(outdated, 'Lease/LeaseRevoke', { ID: '7' })).toBe('ok');
    },
  },
  permissionsSortedByEnd: {
    mutation: wrongRow('permissionsSortedByEnd', true),
    version: '3.4.23',
    provoke: async primary => {
      await primary.root('Auth/UserAdd', { name: 'odd', password: PASSWORD });
      for (const [i, end] of ['b', 'f', 'd'].entries()) {
        await primary.root('Auth/RoleAdd', { name: `r${i}` });
        await grant(primary, `r${i}`, 'b', end);
        await primary.root('Auth/UserGrantRole', { user: 'odd', role: `r${i}` });
      }
      const success = [{ request_put: put('c') }, { request_delete_range: range('d', 'b') }];
      expect(await primary.as('odd', 'KV/Txn', { success })).toBe('ok');
      // The standby's newer release would reject the empty range.
      await primary.root('Auth/RoleDelete', { role: 'r0' });
    },
  },
  invalidPermissionRefused: {
    mutation: wrongRow('invalidPermissionRefused', false),
    provoke: async primary => expect(await grant(primary, 'tenant', 'z', 'a')).not.toBe('ok'),
  },
  nospaceCountsNestedPuts: {
    mutation: wrongRow('nospaceCountsNestedPuts', false),
    provoke: async primary => {
      await primary.alarm('Activate', 'Nospace');
      const answer = await primary.as('root', 'KV/Txn', { success: [nestedPut('x/new')] });
      expect(answer).toContain('space exceeded');
      await primary.alarm('Deactivate', 'Nospace');
    },
  },
  storesNoneAlarm: {
    mutation: wrongRow('storesNoneAlarm', true),
    provoke: primary => primary.alarm('Activate', 'None'),
  },
  updateNodeKeepsLearner: {
    mutation: wrongRow('updateNodeKeepsLearner', false),
    flags: ['--max-learners=2'],
    provoke: async primary => {
      const added = { peerURLs: ['http://127.0.0.1:1'], isLearner: true };
      const { ID } = (await primary.root('Cluster/MemberAdd', added)).member as { ID: string };
      await primary.root('Cluster/MemberUpdate', { ID, peerURLs: ['http://127.0.0.1:2'] });
    },
  },
  maxLearners: {
    mutation: {
      file: 'src/apply/semantics.ts',
      search: 'maxLearners: learnerLimit(version, maxLearners)',
      replace: 'maxLearners: 1',
    },
    flags: ['--max-learners=2'],
    provoke: primary =>
      primary.root('Cluster/MemberAdd', { peerURLs: ['http://127.0.0.1:1'], isLearner: true }),
  },
  authStatusNeedsAdmin: {
    mutation: wrongRow('authStatusNeedsAdmin', false),
    provoke: primary => denied(primary.as('tenant', 'Auth/AuthStatus', {})),
    outcome: 'harmless',
  },
  goVersion: {
    mutation: wrongRow('goVersion', '1.18'),
    provoke: async primary => {
      for (const type of ['Read', 'Write'])
        for (const end of 'mnopqrstu') await grant(primary, 'tenant', 'k', end, type);
    },
    outcome: 'harmless',
  },
  plaintextPasswords: {
    mutation: wrongRow('plaintextPasswords', true),
    provoke: primary => primary.root('Auth/UserAdd', { name: 'new', password: PASSWORD }),
    outcome: 'warning',
  },
  longPasswordRefused: {
    mutation: wrongRow('longPasswordRefused', true),
    version: '3.4.23',
    provoke: primary => primary.root('Auth/UserAdd', { name: 'new', password: 'x'.repeat(80) }),
  },
  v2Requests: {
    mutation: wrongRow('v2Requests', false),
    version: '3.5.30',
    provoke: async () => undefined,
    outcome: 'stopped',
  },
};

/** Most of these leave the revision right. */
export const BUGS: Record<string, Mistake> = {
  'a range delete includes its end': {
    mutation: {
      file: 'src/apply/kv.ts',
      search: 'txn.deleteRange(range.start, range.end);',
      replace: "txn.deleteRange(range.start, range.end && range.end + '\\0');",
    },
    provoke: primary => primary.root('KV/DeleteRange', range('x/', 'x0')),
  },
  'ignore_value empties the value': {
    mutation: {
      file: 'src/apply/kv.ts',
      search: '(state.getKey(key)?.value ?? EMPTY_BYTES)',
      replace: 'EMPTY_BYTES',
    },
    provoke: primary => primary.root('KV/Put', { key: bytes('x/1'), ignore_value: true }),
  },
  'ignore_lease detaches the key': {
    mutation: {
      file: 'src/apply/kv.ts',
      search:
        'request.ignoreLease ? (before?.lease ?? 0n) : request.lease;\n  if (lease !== request.lease) checkKeptLease(lease, state);',
      replace: 'request.lease;',
    },
    provoke: async primary => {
      await leaseWith(primary, '7', 'x/leased');
      await primary.root('KV/Put', put('x/leased', { ignore_lease: true }));
    },
  },
  'the reads of a transaction are not checked': {
    mutation: {
      file: 'src/apply/kv.ts',
      search: "else if (op.kind === 'range') checkRange(op, state);",
      replace: '',
    },
    provoke: primary =>
      primary.as('root', 'KV/Txn', { success: [{ request_put: put('x/new') }, FUTURE_READ] }),
  },
  'a missing key compares as an empty value': {
    mutation: {
      file: 'src/apply/compare.ts',
      search: "if (compare.target === 'value' && record === undefined) return false;",
      replace: '',
    },
    provoke: branchOn({ key: bytes('none'), target: 'Value', result: 'Equal', value: bytes('') }),
  },
  'a compare of a range needs only one key to match': {
    mutation: {
      file: 'src/apply/compare.ts',
      search: 'if (!recordHolds(compare, record)) return false;',
      replace: 'if (recordHolds(compare, record)) return true;',
    },
    provoke: branchOn({ ...range('x/', 'x0'), target: 'Value', value: bytes('value of x/1') }),
  },
  'a revoke deletes only one of the keys': {
    mutation: {
      file: 'src/apply/lease.ts',
      search: 'txn.deleteLeased(id);',
      replace:
        "for (const key of state.liveKeysOf(id).slice(0, 1)) txn.deleteRange(key, key + '\\0');",
    },
    provoke: async primary => {
      await leaseWith(primary, '7', 'x/a', 'x/b');
      await primary.root('Lease/LeaseRevoke', { ID: '7' });
    },
  },
  'negative lease IDs are rejected': {
    mutation: { file: 'src/apply/lease.ts', search: 'if (id === 0n)', replace: 'if (id <= 0n)' },
    provoke: primary => leaseWith(primary, '-7'),
  },
  'a TTL is halved': {
    mutation: { file: 'src/apply/lease.ts', search: 'Number(ttl),', replace: 'Number(ttl) / 2,' },
    provoke: primary => leaseWith(primary, '7', 'x/leased'),
  },
  'any user may delete a role': {
    mutation: {
      file: 'src/apply/applier-stack.ts',
      search: 'checkAdmin(state.auth, caller);',
      replace: ';',
    },
    provoke: primary => denied(primary.as('tenant', 'Auth/RoleDelete', { role: 'tenant' })),
  },
  'the failure branch needs no permission': {
    mutation: {
      file: 'src/apply/auth/request-checks.ts',
      search: 'return bothBranches(txn);',
      replace: 'return txn.success;',
    },
    provoke: primary => {
      const [success, failure] = ['t/new', 'x/1'].map(key => [{ request_put: put(key) }]);
      return denied(primary.as('tenant', 'KV/Txn', { success, failure }));
    },
  },
};
