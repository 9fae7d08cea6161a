import { buildStatus } from '../../../src/server/status/build-status.ts';
import type { Status } from '../../../src/server/status/status.ts';

const EMPTY = buildStatus('replicating', 1, [], undefined);

/** The status of an idle process that follows a single-member source, with a good verdict. */
export const FOLLOWING: Status = {
  ...EMPTY,
  audit: { seconds: 1, changed_keys: 0, examples: [], comparing_all: false },
  keys: { kubernetes: false },
  workspace: { free_bytes: 2 ** 30, seconds: 1 },
  source: {
    ...EMPTY.source,
    cluster_id: 'c1',
    caught_up_seconds: 0,
    peers: [
      {
        id: '1',
        url: 'http://10.0.0.1:2380',
        version: '3.5.30',
        msgappStream: true,
        messageStream: true,
        servedMessageStream: true,
        secondsSinceHeard: 0,
        lastError: undefined,
      },
    ],
  },
};
