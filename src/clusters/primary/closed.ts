import {
  type ClosedReason,
  confirmationCommand,
  type PrimaryRecord,
  type Roles,
} from './record.ts';

/* Explains why gateways hold their clients after a promotion, and how to release them. Pure. */

const EXPLANATIONS: Readonly<Record<ClosedReason, { cause: string; clients: string }>> = {
  kubernetes: {
    cause: "Kubernetes' API servers may hold revisions or watches of the old primary",
    clients: 'all API servers',
  },
  locks: {
    cause: 'a lock or election has waiters, whose order a mirror does not keep',
    clients: 'all holders and waiters of locks',
  },
  revisions: {
    cause: "the new primary's revision is below one that the old primary has reached",
    clients: 'all clients that watch or remember a revision',
  },
};

/** A closed record without reasons is from a release that closed it only for Kubernetes. */
const UNSTATED: readonly ClosedReason[] = ['kubernetes'];

/** Returns the fields of a record that is closed for these reasons, or open if there are none. */
export function closedFor(
  reasons: readonly ClosedReason[],
): Pick<PrimaryRecord, 'isOpen' | 'closedFor'> {
  return reasons.length === 0 ? { isOpen: true } : { isOpen: false, closedFor: reasons };
}

export function describeCauses(reasons = UNSTATED): string {
  return reasons.map(reason => EXPLANATIONS[reason].cause).join(', and ');
}

/** Names the clients that must not run when the gateways open. */
export function clientsToStop(reasons = UNSTATED): string {
  return reasons.map(reason => EXPLANATIONS[reason].clients).join(' and ');
}

export function describeRelease(roles: Roles, reasons?: readonly ClosedReason[]): string {
  return `stop ${clientsToStop(reasons)}, run \`${confirmationCommand(roles)}\`, and start them again`;
}

export function describeClosed(record: Roles & Pick<PrimaryRecord, 'closedFor'>): string {
  return `the primary record is closed to clients, because ${describeCauses(record.closedFor)}: ${describeRelease(record, record.closedFor)}`;
}
