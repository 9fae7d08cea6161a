import type { SyncerError } from '../../base/errors/errors.ts';
import { refusalIn } from '../../base/errors/state-table.ts';
import { type CommandForm, promotionForm } from '../../base/model/commands.ts';
import type { PromotionRequest } from '../../promotion/types.ts';
import type { HaStatus } from '../../status/ha-status.ts';
import { ROLES } from '../guards/state-table.ts';
import type { Role } from './role.ts';

export interface AdmissionFacts {
  /** `open` once the source is connected, and `writing` once the checkpoint is acquired too. */
  readonly pipeline: 'none' | 'open' | 'writing';
  readonly ha: Pick<HaStatus, 'writer' | 'halted'> | undefined;
}

type AdmissionRequest = Pick<PromotionRequest, 'acceptLoss' | 'rehearsal'> & {
  readonly dryRun?: boolean;
};

/** Returns whether a promotion runs at once or waits for the role to change, or why it is refused. */
export function admit(
  role: Role,
  request: AdmissionRequest,
  facts: AdmissionFacts,
): 'run' | 'wait' | SyncerError {
  // During a rehearsal, the pipeline that has begun it may still be closing.
  const canRun =
    role.name === 'rehearsing'
      ? request.dryRun && facts.pipeline === 'open'
      : facts.pipeline === 'writing';
  return findRefusal(role, promotionForm(request), facts) ?? (canRun ? 'run' : 'wait');
}

/** Looks a command up in the instance's row of ../guards/state-table.ts. */
export function findRefusal(
  role: Role,
  form: CommandForm,
  facts: AdmissionFacts,
): SyncerError | undefined {
  const active = describeActive(facts.ha);
  const names = { 'another one is active': active, 'the election is halted': active };
  return refusalIn(ROLES[rowOf(role, facts)], form, names);
}

/** The role follows the pipeline and the election with a delay. */
function rowOf({ name }: Role, { pipeline, ha }: AdmissionFacts): keyof typeof ROLES {
  if (name === 'passive' || name === 'halted' || name === 'rehearsing') return name;
  if (name === 'starting' && ha?.writer !== undefined) return 'passive';
  if (pipeline === 'writing') return 'replicating';
  if (name !== 'connecting' && name !== 'replicating') return name;
  return pipeline === 'open' ? 'waiting for the destination' : 'connecting';
}

function describeActive({ writer, halted }: AdmissionFacts['ha'] = {}): string {
  if (writer !== undefined) return `the active instance is ${writer.name} at ${writer.url}`;
  return halted === undefined
    ? 'no instance is active'
    : `no instance is active, because the primary's history has diverged (${halted})`;
}

export function refuseDuringRehearsal(request: AdmissionRequest): SyncerError | undefined {
  return refusalIn(ROLES.rehearsing, promotionForm(request));
}
