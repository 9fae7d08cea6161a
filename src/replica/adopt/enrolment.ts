import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { standbyAdvertiseUrls } from '../../config/own-urls.ts';
import { openRemote } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';
import { formatId } from '../../transport/peer-http.ts';
import { type InstanceInfo, URL_TEXT } from '../member-lists/instance-info.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { SAFE_URL } from '../peer/dial-back.ts';
import type { PeerClient } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import { collectResults } from '../standby-only/survey.ts';
import { virtualPortProblem } from '../switchover/connections.ts';

/*
 * Under --ha, an instance needs a virtual member to take over, and to be found by the others. One
 * that has none "enrols": it asks the active instance to move one to its URL (../core/enrolment.ts).
 */

const PATH = '/ha/enrol';
const TIMEOUT_MS = 5_000;
const REQUEST = z.object({
  format: z.literal(1),
  source: HEX_ID,
  standby: HEX_ID,
  urls: z.array(URL_TEXT.regex(SAFE_URL)).min(1).max(64),
});

export type Enrolment = z.output<typeof REQUEST>;

/** @param enrol returns why the instance cannot get a member now */
export function enrolmentRoute(enrol: (request: Enrolment) => string | undefined): Route {
  return {
    method: 'POST',
    path: PATH,
    access: 'operator',
    handle: async (request, response) => {
      const enrolment = REQUEST.safeParse(await readJson(request)).data;
      if (enrolment === undefined) throw new RequestError(400, 'the request is not valid');
      const refusal = enrol(enrolment);
      if (refusal !== undefined) throw new RequestError(409, refusal);
      replyJson(response, {});
    },
  };
}

interface EnrolOptions {
  readonly sourceId: bigint;
  readonly cluster: StandbyCluster;
  readonly active: InstanceInfo;
  readonly peers: PeerClient;
  readonly signal: AbortSignal;
}

/** Resolves once the move is proposed. The members must first have reached this instance. */
export async function requestEnrolment(context: Context, options: EnrolOptions): Promise<void> {
  const { config, logger } = context;
  const { sourceId, cluster, active, peers, signal } = options;
  const { clusterId, virtual } = cluster;
  const urls = standbyAdvertiseUrls(config);
  const ports = new PeerPorts(peers.http, clusterId, logger);
  const { values: real } = await collectResults(
    cluster.real.map(each => ports.listAt(each).then(() => each)),
  );
  const moved = {
    clusterId,
    real,
    virtual: [{ ...virtual[0], peerUrls: urls.slice(0, 1) }],
  } as const;
  const problem = await virtualPortProblem(context, { cluster: moved, peers, signal }, 'standby');
  if (problem !== undefined) throw new SyncerError('STANDBY_NOT_DIALED', problem);

  using remote = await openRemote(config, logger, active.url);
  const body = { format: 1, source: formatId(sourceId), standby: formatId(clusterId), urls };
  await remote.call({ method: 'POST', path: PATH, body, asOperator: true, timeoutMs: TIMEOUT_MS });
}
