import { buildStatus } from '../../../src/server/status/build-status.ts';
import type { Status } from '../../../src/server/status/status.ts';

const EMPTY = buildStatus('replicating', 1, [], undefined);

/** The status of an idle process that follows a single-member source. */
export const FOLLOWING: Status = {
  ...EMPTY,
  source: {
    ...EMPTY.source,
    cluster_id: 'c1',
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
