import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as z from 'zod';
import { SyncerError } from '../../src/base/errors/errors.ts';
import { queryOf, RequestError, readJson, replyJson } from '../../src/base/http/reply.ts';
import { createLogger } from '../../src/base/logger.ts';
import { beginUndo } from '../../src/cli/promote/undo.ts';
import { openOperationServer } from '../../src/cli/service/operation-server.ts';
import { contextOf } from '../../src/config/context.ts';
import { loadConfig } from '../../src/config/load.ts';
// The command imports these on demand, which would count towards a test's timeout.
import '../../src/mirror/mirror-mode.ts';
import '../../src/mirror/sources/sources.ts';
import '../../src/replica/replica-mode.ts';
import { httpOptionsOf, openRemote } from '../../src/server/admin-client.ts';
import { HttpServer } from '../../src/server/http/server.ts';
import type { Offers } from '../../src/server/operations/api.ts';
import { operationEndpoints, routeOf } from '../../src/server/operations/routes.ts';
import type { Status } from '../../src/server/status/status.ts';
import { FOLLOWING } from '../server/status/example-status.ts';

const logger = createLogger({ level: 'fatal', format: 'json' });
const RESYNC: Offers = { resync: { request: () => Promise.reject(new Error('not called')) } };

/** Starts a service's HTTP port, and returns the flags of a command for it. No cluster is contacted. */
async function serve(offers: Offers, status: Partial<Status> = {}) {
  const folder = mkdtempSync(join(tmpdir(), 'etcd-syncer-operations-'));
  const httpTokenFile = join(folder, 'token');
  writeFileSync(httpTokenFile, 'a-token-of-some-length');
  const flags = {
    mode: 'mirror',
    sourceEndpoints: ['127.0.0.1:1'],
    destEndpoints: ['127.0.0.1:2'],
    dataDir: join(folder, 'data'),
    destUser: 'root',
    httpTokenFile,
  };
  const config = loadConfig(flags, {});
  const http = new HttpServer({ ...httpOptionsOf(config), listen: '127.0.0.1:0' }, logger);
  http.add(...operationEndpoints(offers, contextOf(config, logger)).map(routeOf), {
    method: 'GET',
    path: '/status',
    access: 'open',
    handle: (_, response) => replyJson(response, { ...FOLLOWING, ...status }),
  });
  await http.listen();
  onTestFinished(async () => {
    await http.close();
    rmSync(folder, { recursive: true });
  });
  return { http, flags: { ...flags, httpUrl: `http://127.0.0.1:${http.port}` } };
}

test.each<[string, boolean, Offers, object, Partial<Status>?]>([
  ['has the same options', false, RESYNC, {}],
  ['has another path to a password', false, RESYNC, { destPasswordFile: '/etc/password' }],
  ['has another prefix', true, RESYNC, { prefix: ['/other/'] }],
  ['does not take the user for an operator', true, RESYNC, { httpTokenFile: undefined }],
  ['does not offer it', true, {}, {}],
  ['is starting', true, RESYNC, {}, { phase: 'starting' }],
])(
  'if the service %s, a resync runs in the command: %s',
  async (_, isHere, offers, own, status) => {
    const { flags } = await serve(offers, status);
    await using server = await openOperationServer({ ...flags, ...own }, 'resync');
    expect(server.isInProcess).toBe(isHere);
  },
);

test("a command's server creates no data directory, and stops at an interruption", async () => {
  const { http, flags } = await serve(RESYNC);
  await http.close();
  const interrupted = new AbortController();
  {
    await using server = await openOperationServer(flags, 'resync', interrupted.signal);
    expect(server.status.mode).toBe('mirror');
    interrupted.abort(new SyncerError('INTERRUPTED', 'Ctrl-C'));
    await expect(server.client.call({ path: '/status' })).rejects.toThrow('Ctrl-C');
  }
  expect(existsSync(flags.dataDir)).toBe(false);
});

test.each([
  ['mirror', 'switchover', 'SWITCHOVER_REFUSED'],
  ['replica', 'resync', 'CONFIG_INVALID'],
  ['replica', 'switchover', 'STATUS_UNREACHABLE'],
  [undefined, 'switchover', 'STATUS_UNREACHABLE'],
] as const)('without a service, --mode=%s refuses a %s with %s', async (mode, name, code) => {
  const { http, flags } = await serve({});
  await http.close();
  await expect(openOperationServer({ ...flags, mode }, name)).rejects.toMatchObject({ code });
});

test('the service says why it does not offer an operation', async () => {
  const { flags } = await serve({ ...RESYNC, failback: 'there is no way back' });
  await using server = await openOperationServer(flags, 'resync');
  const request = { method: 'POST', path: '/v1/failback/check', asOperator: true } as const;
  await expect(server.client.call(request)).rejects.toMatchObject({
    code: 'FAILBACK_REFUSED',
    message: expect.stringContaining('there is no way back'),
  });
});

test('an instance of 0.6.0 is told in the query that an undo may only end a rehearsal', async () => {
  const config = loadConfig({}, {});
  const http = new HttpServer({ ...httpOptionsOf(config), listen: '127.0.0.1:0' }, logger);
  http.add({
    method: 'POST',
    path: '/v1/promote/undo',
    access: 'open',
    handle: async (request, response) => {
      const parsed = z.strictObject({ overwrite: z.string() }).safeParse(await readJson(request));
      if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
      replyJson(response, { ...parsed.data, isRehearsal: queryOf(request).has('rehearsal') }, 202);
    },
  });
  await http.listen();
  onTestFinished(() => http.close());
  using client = await openRemote(config, logger, `http://127.0.0.1:${http.port}`);
  for (const rehearsal of [true, false]) {
    const begun = await beginUndo(client, { standby_cluster_id: 'b', rehearsal });
    expect(begun).toEqual({ overwrite: 'b', isRehearsal: rehearsal });
  }
});
