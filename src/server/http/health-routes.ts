import { queryOf, replyJson, replyText } from '../../base/http/reply.ts';
import type { Metrics } from '../../base/metrics.ts';
import { coalesce } from '../../base/util/coalesce.ts';
import { hideNames, withoutNames } from './hide-names.ts';
import type { Route } from './routes.ts';

/**
 * Minimum time between two renderings of the metrics. Each takes about 5 ms, and any client of the
 * port can request one.
 */
const RENDER_GAP_MS = 50;

interface HealthSource<Status> {
  /** The body of /status. */
  status(): Status;
  /** Starts the checks that only a request for /status is worth. */
  refresh?(): void;
  /** Returns the body once those have ended or are overdue. */
  freshStatus?(): Promise<Status>;
  /** Adds what the status page shows first. */
  withSummary?(status: Status): unknown;
  /** True if replication has caught up at least once and is still running. */
  ready(): boolean;
  /** True if a promotion has left this process with nothing to replicate. */
  promoted?(): boolean;
  /** One sentence on why the process is not ready. */
  reason(): string;
}

/**
 * Serves /livez, /readyz, /health, /metrics and /status. They are read-only, and need credentials only
 * for the names of keys.
 */
export function healthRoutes<Status>(
  metrics: Metrics,
  health: HealthSource<Status>,
): readonly Route[] {
  const render = coalesce(() => metrics.text(), RENDER_GAP_MS);
  return [
    {
      method: 'GET',
      path: '/livez',
      access: 'open',
      handle: (_, response) => replyText(response, 200, 'ok\n'),
    },
    {
      method: 'GET',
      path: '/readyz',
      access: 'open',
      handle: (request, response, caller) => {
        // Kubernetes stops a rolling update at the first pod that does not become ready.
        const query = queryOf(request);
        const ready =
          health.ready() || (query.get('promoted') === 'ok' && health.promoted?.() === true);
        const text = ready ? 'ok' : health.reason();
        const shown = ready || caller.isOperator() ? text : hideNames(text);
        replyText(response, ready ? 200 : 503, `${shown}\n`);
      },
    },
    {
      // Readiness in etcd's format, for probes that were written for its members.
      method: 'GET',
      path: '/health',
      access: 'open',
      handle: (_, response) => {
        const ready = health.ready();
        const body = { health: String(ready), reason: ready ? '' : hideNames(health.reason()) };
        replyText(response, ready ? 200 : 503, `${JSON.stringify(body)}\n`, 'application/json');
      },
    },
    {
      method: 'GET',
      path: '/metrics',
      access: 'open',
      handle: async (_, response) => replyText(response, 200, await render(), metrics.contentType),
    },
    {
      method: 'GET',
      path: '/status',
      access: 'open',
      handle: async (request, response, caller) => {
        health.refresh?.();
        const query = queryOf(request);
        const fresh = query.has('fresh') ? await health.freshStatus?.() : undefined;
        const status = fresh ?? health.status();
        const body = (query.has('summary') && health.withSummary?.(status)) || status;
        replyJson(response, caller.isOperator() ? body : withoutNames(body));
      },
    },
  ];
}
