import { command, outdatedBy, recovery, restoreAnew } from '../world/actions.ts';
import { FAILOVER } from '../world/advice.ts';
import { APP_PREFIX, DATA_DIR } from '../world/setup.ts';
import { feature } from './feature.ts';
import { failOver, refuseOnce, stopClients, untilStatus, WAIT_MS } from './steps.ts';

/* Promotions and failbacks. */

feature(
  'idle-writers',
  'a promotion is not called lossless if the primary was written while it ran',
  ['mirror', 'watch'],
  [
    stopClients,
    async stage => {
      stage.world.console.after(600, () => void stage.clients.write());
      await failOver(stage);
    },
    untilStatus(({ promotion }) => promotion?.complete === false),
  ],
);
feature(
  'write-after-save',
  'after a late write at the old primary, the next step is the failback, and a failover is refused',
  ['mirror', 'watch'],
  [
    failOver,
    async ({ world, clients, operator }) => {
      const strayWrites = async (): Promise<void> => {
        for (let left = 100; left > 0; left -= 1) await clients.strayWrite(world.standby);
      };
      const isSaved = (): boolean =>
        [...operator.service.disk.entries.keys()].some(path => path.includes('/config-from-'));
      await Promise.all([
        operator.service.run(['failback', '--yes']),
        world.until(isSaved, WAIT_MS, 1).then(strayWrites),
      ]);
    },
    untilStatus(
      ({ verdict: { code, next_step } = {} }) =>
        code === 'FAILBACK_UNSAVED_WRITES' &&
        next_step?.action === 'run' &&
        next_step.args[0] === 'failback',
    ),
    async ({ operator }) => {
      const { exitCode } = await operator.service.run(FAILOVER.args);
      if (exitCode !== 3) throw new Error(`the failover has ended with ${exitCode}`);
    },
  ],
);

feature(
  'undo-after-forced-switchover',
  'undo finds the primary although the standby has a copy of its promotion key',
  ['replica'],
  [
    async ({ world, operator }) => {
      const { service } = operator;
      const isPromoting = (): boolean => {
        const file = service.disk.entries.get(`${DATA_DIR}/switchover.json`);
        return typeof file === 'object' && file.contents.includes('"step": "promoting"');
      };
      void service.run(['switchover', '--yes']);
      await world.until(isPromoting, WAIT_MS, 1);
      service.running?.crash();
      await operator.take(service, {
        args: [...FAILOVER.args, '--standby-only'],
        whileStopped: true,
      });
    },
    recovery,
    async ({ world, operator }) => {
      const args = ['undo', '--from-cluster', '--deletes', `--prefix=${APP_PREFIX}`, '--json'];
      const { stdout, stderr } = await operator.service.run(args);
      if (!stdout.includes(`"cluster_id":"${world.primary.id.toString(16)}"`))
        throw new Error(`undo has not chosen the primary: ${stdout}${stderr}`);
    },
  ],
);

feature(
  'restored-promotion',
  'an outdated directory offers to confirm a promoted cluster that has a new ID',
  ['replica'],
  [
    outdatedBy(failOver, restoreAnew),
    untilStatus(({ verdict }) => verdict?.action?.includes('--confirm-primary') === true),
  ],
);
feature(
  'failed-marker',
  'a failover outlasts an I/O error on its last file',
  ['replica'],
  [refuseOnce('open', 'standby-promoted'), failOver],
);
feature(
  'failed-rehearsal-start',
  'a rehearsal that an I/O error has interrupted continues by itself',
  ['replica'],
  [refuseOnce('read', 'standby-promoted'), command('rehearse')],
);
