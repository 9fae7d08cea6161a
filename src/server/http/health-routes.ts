import { replyJson, replyText } from '../../base/http/reply.ts';
import type { Metrics } from '../../base/metrics.ts';
import { coalesce } from '../../base/util/coalesce.ts';
import type { Route } from './routes.ts';

/** Rendering the metrics takes about 5 ms, and any client of the port can request it. */
const RENDER_GAP_MS = 50;

interface HealthSource {
  /** The answer of /status. */
  status(): unknown;
  /** Caught up once and still replicating. */
  ready(): boolean;
  /** Why it is not ready, in one sentence. */
  reason(): string;
}

/** /livez, /readyz, /metrics and /status: open, they only read. */
export function healthRoutes(metrics: Metrics, health: HealthSource): readonly Route[] {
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
      handle: (_, response) => {
        const ready = health.ready();
        replyText(response, ready ? 200 : 503, ready ? 'ok\n' : `${health.reason()}\n`);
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
      handle: (_, response) => replyJson(response, health.status()),
    },
  ];
}
