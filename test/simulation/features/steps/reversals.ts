import assert from 'node:assert/strict';
import { required } from '../../../../src/base/util/required.ts';
import type { SavedData } from '../../../../src/status/switchover-status.ts';
import type { Status } from '../../../../src/server/status/status.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Service } from '../../world/service.ts';
import { DATA_DIR } from '../../world/setup.ts';
import { CHANGE_PREFIX, replicatesFrom } from './changes.ts';
import { stopClients } from './clients.ts';
import { clusterOf, otherThan, type Side } from './clusters.ts';
import { FAILOVER, json, type Line, must, spawn } from './commands.ts';
import { untilSame, WAIT_MS } from './flow.ts';
import { machineOf, serviceOf } from './machines.ts';
import { countVirtualMembers, learnersAt } from './members.ts';
import { kill, start } from './power.ts';
import { untilStatus } from './status.ts';

/* Switchovers and failbacks. */

/** The service's record of either operation. */
export const SWITCHOVER_FILE = `${DATA_DIR}/switchover.json`;

/** The operator lets the clients resume after a change of roles. This keeps them stopped. */
export const quietly = (line: Line): Action => inTurn(must(line), stopClients);

/** Waits until the service has written this step to its record of the operation. */
export const untilRecorded =
  (step: string, file = SWITCHOVER_FILE): Action =>
  async stage => {
    const { disk } = serviceOf(stage);
    const isRecorded = () => disk.text(file)?.includes(`"step": "${step}"`) === true;
    assert(await stage.world.until(isRecorded, WAIT_MS, 1), `the step ${step} was not reached`);
  };

export const untilSwitchable: Action = async stage => {
  const dryRun = () => spawn(machineOf(stage, 's0'), 'switchover --dry-run').ended;
  for (let tries = 1; (await dryRun()).exitCode !== 0; tries += 1) {
    assert(tries < 30, 'a switchover does not become possible');
    await stage.world.sleep(1_000);
  }
};

export const switchOver = inTurn(untilSwitchable, quietly('switchover'));

/** Waits until only this side has the learner, and only the other has virtual members. */
export const untilPrimary = (side: Side): Action =>
  inTurn(
    stage => {
      const other = otherThan(side);
      const extrasAt = (each: Side) => [
        learnersAt(stage, each).length,
        countVirtualMembers(stage, each),
      ];
      const majority = clusterOf(stage, other).members.length + 1;
      return untilSame(stage, () => [...extrasAt(side), ...extrasAt(other)], [1, 0, 0, majority]);
    },
    replicatesFrom(side),
    untilStatus(({ switchover }) => switchover?.reversed === (side === 'b')),
  );

/** Promotes the other cluster while this one is down. */
export const failOverFrom = (side: Side, ...flags: string[]): Action =>
  inTurn(kill(side), quietly([FAILOVER, flags]), start(side));

export async function failBack(service: Service, ...flags: string[]): Promise<SavedData> {
  const report = await json(service, ['failback --yes', flags]);
  return (report.failback ?? report).saved;
}

/** Returns the saved changes, in the notation of `change`. */
export function changesIn({ disk }: Service, folder: string): string[] {
  const lines = required(disk.text(`${folder}/changes.jsonl`), 'the save').split('\n');
  return lines
    .filter(line => line !== '')
    .map(line => JSON.parse(line))
    .map(({ key, value_base64: value }) => (value ? `${key}=${atob(value)}` : key))
    .map(each => each.replace(CHANGE_PREFIX, ''));
}

export const failBackSaving =
  (changes: readonly string[], ...flags: string[]): Action =>
  async stage => {
    const service = serviceOf(stage);
    assert.deepEqual(changesIn(service, (await failBack(service, ...flags)).folder), changes);
  };

/** Returns the command that the verdict names as the next step. */
export const nextArgs = ({ verdict }: Status): readonly string[] =>
  verdict?.next_step?.action === 'run' ? verdict.next_step.args : [];

export const untilFailbackIsDue = untilStatus(status => nextArgs(status)[0] === 'failback');
export const untilOldPrimaryIsNeeded = untilStatus(({ verdict }) =>
  JSON.stringify(verdict?.next_step ?? {}).includes('"needs":"old-primary"'),
);
