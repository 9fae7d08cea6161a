import assert from 'node:assert/strict';
import type { PromotionStatus } from '../../../../src/promotion/types.ts';
import { type Action, inTurn } from '../../world/actions.ts';
import type { Outcome, Process } from '../../world/process.ts';
import { APP_PREFIX, DATA_DIR } from '../../world/setup.ts';
import type { Stage } from '../../world/stage.ts';
import { revisionAt, storeAt } from './clusters.ts';
import {
  EXIT_REFUSED,
  exitsWith,
  expectEnding,
  FAILOVER,
  type Line,
  must,
  spawn,
} from './commands.ts';
import { WAIT_MS } from './flow.ts';
import { onLog } from './logs.ts';
import { type Machine, machineOf, processOf, restartWith, serviceOf } from './machines.ts';

/* Promotions, and their reports. */

type Fields = Partial<PromotionStatus>;
type Promotion = ReturnType<typeof spawn>;

export const COMPLETE = { step: 'done', complete: true } as const;
export const INCOMPLETE = { step: 'done', complete: false } as const;
export const HOUR_SECONDS = 3_600;

/** A key whose lease a promotion has to settle. */
export const LEASED_KEY = `${APP_PREFIX}leased/key`;
export const APP_KEYS = { key: APP_PREFIX, rangeEnd: 'app0' };

export const failOver = must(FAILOVER);

function reportIn({ stdout, stderr }: Outcome): PromotionStatus {
  assert.notEqual(stdout, '', `there is no report: ${stderr}`);
  return JSON.parse(stdout);
}

/** Starts a `promote`. The clients move once it reports that it has promoted the standby. */
export function startPromotion(stage: Stage, line: Line, machine?: Machine): Promotion {
  const { world, judge } = stage;
  const startMs = world.now;
  judge.rolesMayChange();
  const { process, ended } = spawn(machineOf(stage, machine), [line, '--json']);
  const moveClients = (outcome: Outcome): Outcome => {
    world.log(process, `${process.args.join(' ')}: ${outcome.stdout}${outcome.stderr}`);
    if (outcome.exitCode !== 0 || process.args.includes('--dry-run')) return outcome;
    const report = reportIn(outcome);
    if (report.destination.includes(`//${world.standby.name}`)) {
      judge.failedOver(report, startMs);
      judge.moved();
      world.primary = world.standby;
    }
    return outcome;
  };
  return { process, ended: ended.then(moveClients) };
}

/** Returns the report, which must have these fields. */
export async function succeeded(
  { ended }: Promotion,
  fields: Fields = {},
): Promise<PromotionStatus> {
  const outcome = await ended;
  expectEnding(outcome, 0);
  const report = reportIn(outcome);
  assert.deepEqual(report, { ...report, ...fields });
  return report;
}

/** Returns the report, in which this must be the only code. */
export async function refused({ ended }: Promotion, code: string): Promise<PromotionStatus> {
  const outcome = await ended;
  const report = reportIn(outcome);
  const codes = new Set([...report.hindrances, report.error].flatMap(each => each?.code ?? []));
  assert.deepEqual([outcome.exitCode, ...codes], [EXIT_REFUSED, code]);
  return report;
}

export const promotes =
  (line: Line, fields?: Fields, machine?: Machine) =>
  (stage: Stage): Promise<PromotionStatus> =>
    succeeded(startPromotion(stage, line, machine), fields);

export const refusesPromotion =
  (line: Line, code: string) =>
  (stage: Stage): Promise<PromotionStatus> =>
    refused(startPromotion(stage, line), code);

/** Resolves when the process logs this step of a promotion. */
export function untilStep({ world }: Stage, process: Process, step: string): Promise<void> {
  return new Promise((resolve, reject) => {
    world.console.after(WAIT_MS, () => reject(new Error(`no step is "${step}"`)));
    onLog(process, ({ fields }) => fields.step === step && world.console.after(0, resolve));
  });
}

/** Kills the service, or the command if it works alone, when the promotion reaches a step. */
export const killedAt =
  (step: string, line: Line): Action =>
  async stage => {
    const { process, ended } = startPromotion(stage, [line, '--log-format=json']);
    const service = processOf(stage);
    await untilStep(stage, service.isUp ? service : process, step);
    for (const each of [service, process]) each.crash();
    await ended;
  };

/** No revision that the old primary may have issued is valid at the promoted cluster. */
export const hasSkipped =
  (revisions: number): Action =>
  async stage => {
    const { revision, compacted } = storeAt(stage, 'primary');
    const last = revisionAt(stage, 'standby');
    assert(revision > last + revisions, `the revision is ${revision}, after ${last}`);
    assert(compacted > last + 1, `the compacted revision is ${compacted}, after ${last}`);
  };

/** Expects that a service without --after-promote refuses to run. */
export const needsAfterPromote = (code: string): Action =>
  inTurn(restartWith('after-promote', false), exitsWith(code), restartWith('after-promote', true));

/** Makes the stopped service find that it lost a primary with this many writes per second that long ago. */
export const backdateOutage =
  (seconds: number, rate: number): Action =>
  async stage => {
    const file = serviceOf(stage).disk.put(`${DATA_DIR}/source-level`, `${rate}`);
    file.mtimeMs = Date.now() - 1_000 * seconds;
  };
