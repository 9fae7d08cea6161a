import { expect, test } from 'vitest';
import { type Operation, StepRunner } from '../../src/server/operations/step-runner.ts';

type Name = 'adopt' | 'fence' | 'claim' | 'promote';

interface Script {
  readonly afterCrash?: Operation<Name>['afterCrash'];
  readonly interrupted?: Name | 'rolling-back';
  readonly only?: Partial<Operation<Name>>;
  /** Runs during each effect, before the effect is listed. */
  readonly during?: (effect: string, runner: StepRunner<Name>, halt: AbortController) => unknown;
}

/** Returns the effects in order, with records in brackets, followed by any error. */
async function trace({ afterCrash = 'roll-back', interrupted, only, during }: Script = {}) {
  const effects: string[] = [];
  const halt = new AbortController();
  const perform = async (effect: string): Promise<never> => {
    const result = await during?.(effect, runner, halt);
    effects.push(effect);
    return result as never;
  };
  const step = (name: Name) => ({ name, run: () => perform(name) });
  const operation: Operation<Name> = {
    reversibleSteps: [step('adopt'), step('fence')],
    finalSteps: [step('claim'), step('promote')],
    afterCrash,
    record: name => perform(`[${name}]`),
    rollBack: () => perform('undo'),
    finish: outcome => perform(`[${outcome}]`),
  };
  const runner = new StepRunner({ ...operation, ...only }, interrupted);
  await runner.run(halt.signal).catch(error => effects.push(`throws ${error}`));
  return effects.join(' ');
}

const failsIn =
  (...effects: string[]) =>
  (effect: string) =>
    effects.includes(effect) && Promise.reject('EIO');
const abortsIn =
  (...effects: string[]): Script['during'] & {} =>
  (effect, runner) => {
    if (effects.includes(effect)) void runner.abort('aborted');
  };

const REVERSIBLE = '[adopt] adopt [fence] fence';
const FINAL = '[claim] claim [promote] promote [completed]';
const ROLLBACK = '[rolling-back] undo [rolled-back]';

test.each<[string, Script, string]>([
  ['records each step before it is taken', {}, `${REVERSIBLE} ${FINAL}`],
  ['rolls back if a reversible step fails', { during: failsIn('adopt') }, `[adopt] ${ROLLBACK}`],
  [
    'stays unfinished if a final step fails',
    { during: failsIn('claim') },
    `${REVERSIBLE} [claim] throws EIO`,
  ],
  [
    'rolls back if a final step is refused',
    { during: effect => effect === 'claim' && 'refused' },
    `${REVERSIBLE} [claim] claim ${ROLLBACK}`,
  ],
  ['completes without final steps', { only: { finalSteps: [] } }, `${REVERSIBLE} [completed]`],
  [
    'cannot be aborted without reversible steps',
    { only: { reversibleSteps: [] }, during: abortsIn('[claim]') },
    FINAL,
  ],
  ['rolls back an interrupted step', { interrupted: 'fence' }, ROLLBACK],
  [
    'starts again after a crash, if asked to',
    { interrupted: 'fence', afterCrash: 'start-again' },
    `${REVERSIBLE} ${FINAL}`,
  ],
  [
    'never starts again after an interrupted rollback',
    { interrupted: 'rolling-back', afterCrash: 'start-again' },
    ROLLBACK,
  ],
  [
    'repeats an interrupted final step',
    { interrupted: 'promote' },
    '[promote] promote [completed]',
  ],
  [
    'accepts an abort during the last reversible step',
    { during: abortsIn('fence') },
    `${REVERSIBLE} ${ROLLBACK}`,
  ],
  [
    'ignores an abort while the point of no return is recorded',
    { during: abortsIn('[claim]') },
    `${REVERSIBLE} ${FINAL}`,
  ],
  [
    'records an abort after the record in flight, and only once',
    { afterCrash: 'start-again', during: abortsIn('[fence]', 'undo', '[rolled-back]') },
    `[adopt] adopt [fence] ${ROLLBACK}`,
  ],
  [
    'records an abort before the step has ended, if a crash would start again',
    {
      afterCrash: 'start-again',
      during: (effect, runner) => effect === 'adopt' && runner.abort('aborted'),
    },
    '[adopt] [rolling-back] adopt undo [rolled-back]',
  ],
  [
    'undoes its steps on a full disk, if the stored step means a rollback',
    { during: failsIn('[fence]', '[rolling-back]', '[rolled-back]') },
    '[adopt] adopt undo throws EIO',
  ],
  [
    'undoes nothing on a full disk, if the stored step means to start again',
    { afterCrash: 'start-again', during: failsIn('[fence]', '[rolling-back]') },
    '[adopt] adopt throws EIO',
  ],
  [
    'undoes nothing on a full disk, if the stored step is final',
    { interrupted: 'claim', during: effect => failsIn('[rolling-back]')(effect) || 'refused' },
    '[claim] claim throws EIO',
  ],
  [
    'undoes nothing when it is halted',
    { during: (effect, _, halt) => effect === 'fence' && halt.abort('halted') },
    `${REVERSIBLE} throws halted`,
  ],
])('%s', async (_, script, expected) => {
  expect(await trace(script)).toBe(expected);
});
