import type { Message } from './grpc.ts';
import {
  COMPACTED_REVISION,
  type Context,
  prefix,
  type Row,
  type RowOptions,
  rowsFor,
} from './row.ts';

const watch = rowsFor('Watch.Watch');

/** A further request on the stream, or a write at the source's leader. */
type Step = Message | ((context: Context) => Promise<unknown>) | 'receive';

/** Creates a watch, runs the steps, and returns all responses received. */
function steps(...list: readonly Step[]): RowOptions {
  return {
    async exchange(context, create_request) {
      using stream = context.member.with({ hasleader: 'true' }).open('Watch.Watch');
      stream.send({ create_request });
      const responses = [await stream.receive()];
      for (const step of list) {
        if (step === 'receive') responses.push(await stream.receive());
        else if (typeof step === 'function') await step(context);
        else stream.send(step);
      }
      return responses;
    },
  };
}

const put: Step = ({ leader }) => leader.call('KV.Put', { key: 'app/a', value: 'new' });
const remove: Step = ({ leader }) => leader.call('KV.DeleteRange', { key: 'app/a' });

export const WATCH_ROWS: readonly Row[] = [
  watch(
    'a put and a delete with prev_kv',
    { ...prefix('app'), prev_kv: true },
    steps(put, 'receive', remove, 'receive'),
  ),
  watch(
    'from an earlier revision',
    ({ revision }) => ({ ...prefix('app'), start_revision: revision - 1 }),
    steps('receive'),
  ),
  watch(
    'from a compacted revision',
    { key: 'app/a', start_revision: COMPACTED_REVISION },
    steps('receive'),
  ),
  watch('a filter', { key: 'app/a', filters: ['Noput'] }, steps(put, remove, 'receive')),
  watch('a progress request', { key: 'app/a' }, steps({ progress_request: {} }, 'receive')),
  watch(
    'cancel',
    { key: 'app/a', watch_id: 7 },
    steps({ cancel_request: { watch_id: 7 } }, 'receive'),
  ),
  watch(
    'a duplicate watch ID',
    { key: 'app/a', watch_id: 7 },
    steps({ create_request: { key: 'app/b', watch_id: 7 } }, 'receive'),
  ),
  watch('an empty range', { key: 'b', range_end: 'a' }, steps()),
  watch('a permitted key', { key: 'app/a' }, { ...steps(put, 'receive'), user: 'app' }),
  watch('a forbidden key', { key: 'secret/a' }, { ...steps(), user: 'app' }),
  watch('no credentials', { key: 'app/a' }, { ...steps(), user: 'anonymous' }),
];
