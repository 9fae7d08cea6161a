// @module-tag ci

import { describe, expect, test } from 'vitest';
// Written by scripts/list-surface.ts.
import released from '../../testdata/surface.json' with { type: 'json' };
import { atNight } from '../kit/nightly.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../mirror/sources/zookeeper/kit/jars.ts';
import { CONFIGURATIONS, listJsonFields } from './json-output.ts';

const SELECTED = atNight('variant', CONFIGURATIONS) ?? (['raft', 'replica'] as const);

describe.concurrent(`commands print the JSON fields of release ${released.commit}, with their types`, () => {
  for (const configuration of SELECTED) {
    const cannotRun =
      configuration === 'zookeeper' && whyNoZooKeeper(NEWEST_ZOOKEEPER) !== undefined;
    test.skipIf(cannotRun)(configuration, async () => {
      expect(await listJsonFields(configuration)).toMatchObject(released.json[configuration]);
    });
  }
});
