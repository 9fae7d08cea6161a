// @module-tag ci

import { describe, expect, test } from 'vitest';
// Written by scripts/list-surface.ts.
import released from '../../testdata/surface.json' with { type: 'json' };
import { atNight } from '../kit/nightly.ts';
import { UpgradeSteps } from '../kit/upgrade-steps.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../mirror/sources/zookeeper/kit/jars.ts';
import { CONFIGURATIONS, type Fields, listJsonFields } from './json-output.ts';

const SELECTED = atNight('variant', CONFIGURATIONS) ?? (['raft', 'replica'] as const);
const steps = new UpgradeSteps();

describe.concurrent(`each JSON field of release ${released.commit} keeps its type, or has an upgrade step`, () => {
  for (const configuration of SELECTED) {
    const cannotRun =
      configuration === 'zookeeper' && whyNoZooKeeper(NEWEST_ZOOKEEPER) !== undefined;
    test.skipIf(cannotRun)(configuration, async () => {
      const printed = await listJsonFields(configuration);
      for (const [command, before] of Object.entries<Fields>(released.json[configuration])) {
        const now = printed[command] ?? {};
        expect(steps.unexplainedPaths(Object.keys(before), Object.keys(now)), command).toEqual([]);
        const kept = Object.entries(before).filter(([path]) => path in now);
        expect(now, command).toMatchObject(Object.fromEntries(kept));
      }
    });
  }
});
