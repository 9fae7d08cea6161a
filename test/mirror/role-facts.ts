import { SyncerError } from '../../src/base/errors/errors.ts';
import type { Facts } from '../../src/mirror/control/role.ts';

/** A service without --ha that has data, and no promotion request. */
export const FACTS: Facts = {
  isHa: false,
  isPromoteCommand: false,
  afterPromote: false,
  isStopping: false,
  hasTurned: false,
  promotion: 'none',
  hasData: true,
  isDeposed: false,
  hasFailedOver: false,
  canRejoin: false,
  isRehearsing: false,
  request: undefined,
  holdsRegistry: false,
};

const ENOSPC = Object.assign(new Error('ENOSPC: no space left on device'), { code: 'ENOSPC' });

export const DISK_FULL = new SyncerError('DATA_DIR', ENOSPC.message, {}, { cause: ENOSPC });
