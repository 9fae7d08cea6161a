// @module-tag ci

import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { atNight, firstRelease } from '../../kit/nightly.ts';
import { freePort } from '../../kit/ports.ts';
import { Fixture } from './client-api/fixture.ts';
import { type Message, RPCS, RpcError, TIMEOUT } from './client-api/grpc.ts';
import {
  AUTH_KINDS,
  type Configuration,
  type Context,
  type Difference,
  type Row,
  WITH_AUTH,
} from './client-api/row.ts';
import { Servers } from './client-api/servers.ts';
import { refusalOf, TABLE } from './client-api/table.ts';

/*
 * A client of the standby gets the answer that a follower of the source would give, or a prompt,
 * specific error. Each row of the table is sent to both, and the answers and the changes at the
 * source are compared.
 */

/** The deadline for a request that is known to hang. */
const HANG_MS = 300;

/** The standby answers at most 32 refused writes at a time. */
const REFUSAL_BATCH = 24;

const minors = firstRelease(['3.5', '3.6', '3.7']);
const authKinds = atNight('drill', AUTH_KINDS) ?? (['simple tokens'] as const);
const releases = await Promise.all(minors.map(minor => binariesFor(minor)));

interface Outcome {
  /** The normalized response, or the error as a string. */
  readonly answer: unknown;
  readonly changes: Message;
}

interface Setup {
  readonly servers: Servers;
  readonly fixture: Fixture;
  readonly configuration: Configuration;
  readonly selves: Readonly<Record<'follower' | 'standby', Context['self']>>;
}

async function answerOf(
  setup: Setup,
  row: Row,
  side: 'follower' | 'standby',
  deadlineMs?: number,
): Promise<unknown> {
  const { servers, fixture, configuration, selves } = setup;
  // A linearizable read makes the member apply the fixture before the row's request.
  await servers.admin('KV.Range', { key: 'a' }, side);
  const context: Context = {
    ...configuration,
    member: await servers.caller(side, row.user ?? 'root', deadlineMs),
    leader: { call: (rpc, request) => servers.admin(rpc, request) },
    revision: fixture.revision,
    self: selves[side],
    unusedPeerUrl: row.rpc.startsWith('Cluster.') ? `http://127.0.0.1:${await freePort()}` : '',
  };
  if (row.prepare !== undefined) {
    await row.prepare(context);
    await servers.admin('KV.Range', { key: 'a' }, side);
  }
  const wanted = (side === 'follower' && row.followerRequest) || row.request;
  const request = typeof wanted === 'function' ? wanted(context) : wanted;
  let answer: unknown;
  try {
    const response = row.exchange?.(context, request) ?? context.member.call(row.rpc, request);
    answer = fixture.normalize(await response);
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    answer = error.message;
  }
  await row.undo?.(context);
  return answer;
}

async function send(
  setup: Setup,
  row: Row,
  side: 'follower' | 'standby',
  deadlineMs?: number,
): Promise<Outcome> {
  const { fixture } = setup;
  const answer = await answerOf(setup, row, side, deadlineMs);
  const mayChange = row.write === true || row.exchange !== undefined;
  const isAuthWrite = row.write === true && row.rpc.startsWith('Auth.');
  const changes = mayChange ? await fixture.restore(isAuthWrite) : {};
  if (row.spoilsFixture) await fixture.writeData();
  return { answer, changes };
}

function differenceOf(row: Row, configuration: Configuration): Difference | undefined {
  const stated = row.differences?.find(({ when }) => when?.(configuration) ?? true);
  return stated ?? (row.write && !configuration.forwardWrites ? refusalOf(row) : undefined);
}

function expectedOutcome(follower: Outcome, difference: Difference | undefined): Outcome {
  if (difference === undefined) return follower;
  const { answer } = difference;
  if (typeof answer === 'string') return { answer, changes: {} };
  return { ...follower, answer: answer(follower.answer as Message) };
}

async function describeSelf(servers: Servers, side: 'follower' | 'standby') {
  type List = { header: Message; members: Context['self'][] };
  const { header, members } = await servers.admin<List>('Cluster.MemberList', {}, side);
  return members.find(({ ID }) => ID === header.member_id) as Context['self'];
}

test('the table has a row for every RPC', () => {
  expect(new Set(TABLE.map(({ rpc }) => rpc))).toEqual(new Set(RPCS));
});

test.concurrent.for(releases.flatMap(programs => authKinds.map(auth => ({ programs, auth }))))(
  'etcd $programs.line with $auth: the standby answers as a follower does',
  // Each sends every row of the table in turn, twice.
  { timeout: 600_000 },
  async ({ programs, auth }, { expect }) => {
    await using servers = await Servers.start(programs, auth);
    await servers.createUsers();
    const fixture = new Fixture(servers);
    await fixture.create();
    const rows = TABLE.filter(row =>
      (row.auth ?? (row.user ? WITH_AUTH : AUTH_KINDS)).includes(auth),
    );
    for (const forwardWrites of [false, true]) {
      await servers.runSyncer(forwardWrites);
      const configuration = { auth, forwardWrites, minor: programs.line };
      const selves = {
        follower: await describeSelf(servers, 'follower'),
        standby: await describeSelf(servers, 'standby'),
      };
      const setup = { servers, fixture, configuration, selves };
      // Refusals are paced, so they are sent in batches. The follower gets these rows in the second pass.
      const refused = rows.filter(row => !forwardWrites && row.write && !row.prepare);
      for (let start = 0; start < refused.length; start += REFUSAL_BATCH) {
        await Promise.all(
          refused.slice(start, start + REFUSAL_BATCH).map(async row => {
            const answer = await answerOf(setup, row, 'standby');
            const name = `${row.rpc}, ${row.title}, without --forward-writes`;
            expect.soft(answer, name).toEqual(differenceOf(row, configuration)?.answer);
          }),
        );
      }
      expect.soft(await fixture.restore(true), 'changes made by refused writes').toEqual({});
      for (const row of rows.filter(other => !refused.includes(other))) {
        const name = `${row.rpc}, ${row.title}, ${forwardWrites ? 'with' : 'without'} --forward-writes`;
        const follower = await send(setup, row, 'follower');
        const error = typeof row.error === 'function' ? row.error(configuration) : row.error;
        const outcome = error === undefined ? expect.any(Object) : expect.stringMatching(error);
        const difference = differenceOf(row, configuration);
        const standby = await send(
          setup,
          row,
          'standby',
          difference?.answer === TIMEOUT ? HANG_MS : undefined,
        );
        const expected = expectedOutcome(follower, difference);
        expect.soft(follower.answer, `${name}, at the follower`).toEqual(outcome);
        expect
          .soft(standby, `${name} (${difference?.reason ?? 'no difference expected'})`)
          .toEqual(expected);
      }
    }
  },
);
