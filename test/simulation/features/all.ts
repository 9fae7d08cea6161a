import './bad-input.ts';
import './catch-up.ts';
import './checks.ts';
import './copiers.ts';
import './failbacks.ts';
import './faults.ts';
import './gateways.ts';
import './grace.ts';
import './instances.ts';
import './leases.ts';
import './lost-data.ts';
import './mirror-rehearsals.ts';
import './overwrites.ts';
import './promotions.ts';
import './rehearsals.ts';
import './replica-members.ts';
import './standby-only.ts';
import './switchovers.ts';
import './undo.ts';
import './watch-source.ts';

/* Scripts for behavior that `Judge` does not check, and whose tests would mostly wait on real servers. */
