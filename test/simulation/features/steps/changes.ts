import assert from 'node:assert/strict';
import type { Action } from '../../world/actions.ts';
import type { Stage } from '../../world/stage.ts';
import { otherThan, type Side } from './clusters.ts';
import { given, until } from './flow.ts';
import { clientAt, type Values, valuesAt } from './keys.ts';
import { serviceOf } from './machines.ts';
import { untilStatus } from './status.ts';

/*
 * Writes for scripts in which the roles change. Their keys are outside APP_PREFIX, follow a
 * --dest-prefix, and are retried while a cluster starts or takes its new role.
 */

export const CHANGE_PREFIX = '/own/';

function prefixAt(stage: Stage, side: Side): string {
  return String((side === 'b' && serviceOf(stage).options['dest-prefix']) || CHANGE_PREFIX);
}

/** Puts each `KEY=VALUE`, and deletes each `KEY`. A key that begins with a slash gets no prefix. */
export const change =
  (side: Side, ...changes: string[]): Action =>
  async stage => {
    for (const each of changes) {
      const [name = '', value] = each.split('=');
      const key = name.startsWith('/') ? name : prefixAt(stage, side) + name;
      const attempt = (client = clientAt(stage, side)) =>
        value === undefined ? client.delete({ key }) : client.put({ key, value });
      for (let tries = 1; (await attempt()).outcome !== 'acknowledged'; tries += 1) {
        assert(tries < 20, `${side} does not accept ${each}`);
        await stage.world.sleep(500);
      }
    }
  };

export const changedAt = (stage: Stage, side: Side): Values =>
  valuesAt(stage, side, prefixAt(stage, side));

/** Checks only the keys that are named. undefined stands for one that does not exist. */
export const hasChanged =
  (side: Side, expected: Record<string, string | undefined>): Action =>
  async stage => {
    const values = changedAt(stage, side);
    for (const key in expected) assert.equal(values[key], expected[key], `${key} at ${side}`);
  };

/** Waits, without an operator, until a write at this side reaches the other. */
export const replicatesFrom = (side: Side): Action =>
  given(
    ({ world }) => String(world.now),
    value => [
      change(side, `probe=${value}`),
      until(stage => changedAt(stage, otherThan(side)).probe === value),
      untilStatus(({ phase, verdict }) => phase === 'replicating' && verdict),
    ],
  );
