import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import { expect, test } from 'vitest';
import { createLogger } from '../../../src/base/logger.ts';
import { loadConfig } from '../../../src/config/load.ts';
import { identifyRaftSource } from '../../../src/learner/membership/source-access.ts';
import { Bootstrap } from '../../../src/mirror/bootstrap/bootstrap.ts';
import { freePort } from '../../kit/ports.ts';
import { Folder, SAVED_BY_ETCD } from '../../storage/snapshot/file.ts';

test.each([false, true])(
  'exits without contacting the destination if stopped while it verifies the file (dry run: %s)',
  async dryRun => {
    using folder = new Folder();
    const config = loadConfig(
      {
        dataDir: folder.path('data'),
        // Nothing listens there, so a connection attempt would be retried forever.
        destEndpoints: [`127.0.0.1:${await freePort()}`],
        httpListen: `127.0.0.1:${await freePort()}`,
      },
      {},
    );
    const bootstrap = new Bootstrap({
      config,
      environment: {},
      logger: createLogger({ level: 'fatal', format: 'json' }),
      snapshot: folder.write(gunzipSync(readFileSync(SAVED_BY_ETCD))),
      clusterId: 0xf00dn,
      identify: identifyRaftSource,
      dryRun,
    });
    const running = bootstrap.run();
    bootstrap.stop();
    await expect(running).rejects.toMatchObject({ code: 'INTERRUPTED' });
  },
);
