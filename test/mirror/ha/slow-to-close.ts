import { setTimeout as sleep } from 'node:timers/promises';
import { Store } from '../../../src/storage/state/store.ts';

/*
 * The program, with a state that is slow to close after SIGTERM, as it is while a passive instance
 * is copying it.
 */

const { close } = Store.prototype;
process.once('SIGTERM', () => {
  Store.prototype.close = async function (this: Store) {
    await sleep(15_000);
    await close.call(this);
  };
});
await import('../../../src/cli/main.ts');
