import type { ErrorCode } from '../errors/error-codes.ts';

/*
 * Release 0.6.0 calls a passive instance a "standby", in error codes and in /status. During a rolling
 * upgrade, its instances run beside this release's, so those names are translated here.
 */

const PREVIOUS_CODES = new Map<ErrorCode, string>([
  ['PASSIVE_BEHIND', 'STANDBY_BEHIND'],
  ['PASSIVE_COLD', 'STANDBY_COLD'],
  ['PASSIVE_NOT_ENROLLED', 'STANDBY_NOT_ENROLLED'],
  ['PASSIVE_STREAM', 'STANDBY_STREAM'],
  ['PASSIVE_WAITING', 'STANDBY_EARLY'],
]);

/**
 * Only instances call the paths under /ha/. A passive one decides by the error's code whether to wait
 * or to copy the state, and one of 0.6.0 knows only the previous codes. So those paths still send them.
 */
export function codeToSend(code: ErrorCode, path: string): string {
  return (path.startsWith('/ha/') && PREVIOUS_CODES.get(code)) || code;
}

/** Returns the present name of a code that was received or stored. */
export function presentCode(code: unknown): unknown {
  return PREVIOUS_CODES.entries().find(([, previous]) => previous === code)?.[0] ?? code;
}

/** Returns a response of /status with the present names of its phase and its section `ha`. */
export function presentStatus(response: unknown): unknown {
  const { phase, ha } = (response ?? {}) as { phase?: unknown; ha?: Record<string, unknown> };
  if (!ha) return response;
  const present = (name: unknown): unknown => (name === 'standby' ? 'passive' : name);
  const { standby, standbys, ...others } = ha;
  return {
    ...(response as object),
    phase: present(phase),
    ha: {
      ...others,
      role: present(ha.role),
      ...(standby !== undefined && { passive: standby }),
      ...(standbys !== undefined && { passive_instances: standbys }),
    },
  };
}
