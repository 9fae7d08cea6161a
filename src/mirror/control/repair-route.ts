import { SyncerError } from '../../base/errors/errors.ts';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import { MAX_REPAIRS, REPAIR_PATH, type RepairResponse } from '../../check/repair-request.ts';
import type { Route } from '../../server/http/routes.ts';
import type { Pipeline } from '../pipeline/pipeline.ts';
import type { RepairReport, RepairRequest } from '../writer/repair.ts';

/** A key can be as large as an etcd request. */
const MAX_BODY_BYTES = 4 * 1024 * 1024;

/**
 * The route through which `check` asks the running etcd-syncer to repair differences. A request
 * carries only keys and names. The correct values come from etcd-syncer's local copy of the
 * source's data.
 */
export function repairRoute(
  findRefusal: () => SyncerError | undefined,
  pipeline: () => Pipeline | undefined,
  onRepaired: () => void,
): Route {
  return {
    method: 'POST',
    path: REPAIR_PATH,
    access: 'operator',
    handle: async (request, response) => {
      const { clusterId, ...wanted } = parseRepair(await readJson(request, MAX_BODY_BYTES));
      const refusal = findRefusal();
      if (refusal !== undefined) throw refusal;
      const current = pipeline();
      const reason = refusalReason(current, clusterId);
      if (current === undefined || reason !== undefined) {
        throw new SyncerError('REPAIR_NOT_NOW', reason ?? '');
      }
      replyJson(response, toResponse(await current.destination.writer.repair(wanted)));
      // An empty request only tests the caller's access.
      if (countItems(wanted) > 0) onRepaired();
    },
  };
}

function refusalReason(pipeline: Pipeline | undefined, clusterId: string): string | undefined {
  if (pipeline === undefined) return 'this instance is not writing to the standby';
  const sourceId = pipeline.source.identity.clusterId.toString(16);
  if (sourceId !== clusterId)
    return `this instance replicates cluster ${sourceId}, not ${clusterId}`;
  const { phase, isFrozen } = pipeline;
  if (isFrozen) return 'the standby is being promoted';
  return phase === 'replicating' ? undefined : `the phase is ${phase}, not replicating`;
}

/** Validates a repair request. Throws HTTP_REQUEST if it is malformed or too large. */
export function parseRepair(body: unknown): RepairRequest & { readonly clusterId: string } {
  const fields = (typeof body === 'object' && body !== null ? body : {}) as Record<string, unknown>;
  const { cluster_id: clusterId } = fields;
  if (typeof clusterId !== 'string' || !/^[0-9a-f]{1,16}$/.test(clusterId)) {
    throw new RequestError(400, 'cluster_id must be a cluster ID in hex');
  }
  const request = {
    clusterId,
    keys: parseBase64List(fields, 'keys'),
    leases: parseStringList(fields, 'leases').map(parseLeaseId),
    users: parseBase64List(fields, 'users'),
    roles: parseBase64List(fields, 'roles'),
    continues: fields.continues === true,
  };
  const count = countItems(request);
  if (count > MAX_REPAIRS) {
    throw new RequestError(
      413,
      `the request has ${count} items to repair, but the limit is ${MAX_REPAIRS}`,
    );
  }
  return request;
}

function countItems({ keys, leases, users, roles }: RepairRequest): number {
  return keys.length + leases.length + users.length + roles.length;
}

function parseBase64List(fields: Record<string, unknown>, name: string): ByteString[] {
  return parseStringList(fields, name).map(text => {
    const bytes = Buffer.from(text, 'base64');
    if (bytes.length === 0 || bytes.toString('base64') !== text) {
      throw new RequestError(400, `${name} must contain non-empty base64 strings`);
    }
    return bytes.toString('latin1') as ByteString;
  });
}

function parseStringList(fields: Record<string, unknown>, name: string): readonly string[] {
  const texts = fields[name] ?? [];
  if (Array.isArray(texts) && texts.every(text => typeof text === 'string')) return texts;
  throw new RequestError(400, `${name} must be a list of strings`);
}

/** Lease IDs are signed in etcd's API. */
function parseLeaseId(text: string): bigint {
  const id = /^[0-9a-f]{1,16}$/.test(text) ? BigInt(`0x${text}`) : 0n;
  if (id === 0n) throw new RequestError(400, 'leases must be IDs in hex');
  return BigInt.asIntN(64, id);
}

function toResponse(report: RepairReport): RepairResponse {
  const { puts, deletes, leasesGranted, leasesRenewed, leasesRevoked, auth, right, kept } = report;
  return {
    puts,
    deletes,
    leases_granted: leasesGranted,
    leases_renewed: leasesRenewed,
    leases_revoked: leasesRevoked,
    auth,
    right,
    kept,
    saved: report.saved,
  };
}
