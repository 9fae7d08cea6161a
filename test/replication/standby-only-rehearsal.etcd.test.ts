// @module-tag ci
// @module-tag data-safety

import { expect, test } from 'vitest';
import type { EtcdCluster } from '../kit/cluster.ts';
import { firstVariant } from '../kit/nightly.ts';
import { freePort } from '../kit/ports.ts';
import { outputOf, Program } from '../kit/program.ts';
import { until } from '../kit/until.ts';
import { isRehearsing, REHEARSE, revisionOf, run, startPair, UNDO } from './rehearsal-kit.ts';

/* The source, etcd-syncer and its data directory are all lost at some point of a rehearsal. */

type Pair = Awaited<ReturnType<typeof startPair>>;
type Action = (pair: Pair) => Promise<unknown>;

interface Case {
  readonly actions: readonly Action[];
  /** True if the standby no longer knows its source. */
  readonly needsSourceId?: boolean;
}

const FAIL_OVER = ['promote', '--accept-loss'];
const LARGE_VALUE = 'x'.repeat(1_000_000);

const rehearse: Action = async ({ command, syncer, standby }) => {
  await command(REHEARSE);
  await syncer.until(isRehearsing);
  await run(standby, 'put own test');
};
const deleteOwnKeys: Action = ({ standby }) => run(standby, 'del --prefix __etcd_syncer');
const compact: Action = async ({ standby }) => run(standby, `compact ${await revisionOf(standby)}`);
const addLearner: Action = async ({ standby }) =>
  run(standby, `member add extra --learner --peer-urls=http://127.0.0.1:${await freePort()}`);

function fillQuota(keys: number): Action {
  return async ({ standby }) => {
    const fill = async (): Promise<void> => {
      for (let i = 0; i < 100; i += 1)
        await standby.etcdctl(['put', `load/${i % keys}`], LARGE_VALUE);
    };
    await expect(fill()).rejects.toThrow('database space exceeded');
  };
}

const loseInSeeding: Action = async ({ syncer, standby, start }) => {
  await using _ = start([...UNDO, `--cluster-id=${await idOf(standby)}`]);
  await syncer.untilLogged('"seeding"');
  await syncer.kill();
};

const ALL_DAMAGE: Case = { actions: [rehearse, addLearner, fillQuota(100), deleteOwnKeys] };

/** The simulation loses the site at the other steps. */
const CASES: Record<string, Record<string, Case>> = {
  replica: {
    'all the damage at once': ALL_DAMAGE,
    'an undo while seeding': { actions: [rehearse, loseInSeeding] },
  },
  mirror: {
    'deleted and compacted keys': {
      actions: [rehearse, deleteOwnKeys, compact],
      needsSourceId: true,
    },
    'all the damage at once': ALL_DAMAGE,
    'a full standby whose keys would not fit twice': { actions: [rehearse, fillQuota(7)] },
  },
};

async function idOf(cluster: EtcdCluster): Promise<string> {
  const list = await cluster.etcdctl(['member', 'list', '-w', 'json', '--hex']);
  return JSON.parse(list).header.cluster_id;
}

/** Expects a refusal, and tries the command that it suggests. */
async function followAdvice(args: readonly string[]): Promise<void> {
  await using refused = new Program(args);
  expect(await refused.exited()).toBe(3);
  const [, advice = ''] = /`etcd-syncer (promote [^`]+)`/.exec(refused.stdout) ?? [];
  await outputOf([...advice.split(' '), '--dry-run']);
}

for (const [mode, cases] of firstVariant(Object.entries(CASES))) {
  test.each(firstVariant(Object.entries(cases)))(
    `${mode}: %s`,
    async (_, { actions, needsSourceId }) => {
      const flags = ['--quota-backend-bytes=16000000'];
      await using pair = await startPair([`--mode=${mode}`], 1, { flags });
      const { source, standby, syncer } = pair;
      const [sourceId, standbyId] = [await idOf(source), await idOf(standby)];
      await run(source, 'put shared 1');
      syncer.start();
      await syncer.caughtUp();
      for (const action of actions) await action(pair);
      const lastRevision = await revisionOf(source);
      await syncer.kill();
      await Promise.all(source.members.map(member => member.stop('SIGKILL')));

      const target =
        mode === 'replica'
          ? ['--mode=replica', `--standby-peers=${standby.members[0]?.peerUrl}`]
          : [`--dest-endpoints=${standby.endpoints}`];
      const promoteAlone = async (...extra: string[]): Promise<unknown> => {
        const args = [...FAIL_OVER, '--standby-only', '--bump-revision=1000', '--json', ...target];
        await using program = new Program([...args, ...extra]);
        expect(await program.exited(), program.stdout + program.stderr).toBe(0);
        return JSON.parse(program.stdout);
      };
      const consent = [
        '--accept-incomplete',
        ...(needsSourceId ? [`--cluster-id=${sourceId}`] : []),
      ];
      expect(await promoteAlone(...consent, '--dry-run')).toMatchObject({ ready: true });
      if (needsSourceId)
        await followAdvice([...FAIL_OVER, '--standby-only', `--cluster-id=${sourceId}`, ...target]);
      expect(await promoteAlone(...consent)).toMatchObject({ cluster_id: sourceId });

      await until(() => standby.etcdctl(['put', 'new'], LARGE_VALUE).then(Boolean), 'a write');
      expect(await standby.etcdctl(['get', 'shared'])).toBe('shared\n1\n');
      expect(await revisionOf(standby)).toBeGreaterThan(lastRevision + 1_000);
      expect(await standby.etcdctl(['member', 'list'])).not.toContain('etcd-syncer');
      const records = await standby.etcdctl(['get', '--prefix', '__etcd_syncer']);
      expect(records).toContain(`"primary":"${standbyId}"`);
      expect(await promoteAlone()).toMatchObject({ promoted_before: true });
    },
    180_000,
  );
}
