import { EMPTY_BYTES } from '../../../src/base/model/bytes.ts';
import type { Message } from '../../../src/etcd/wire/types.ts';
import type { AppliedState } from './applied-state.ts';

/** A MsgSnap carries `state`, and has the snapshot's position in `index` and `logTerm`. */
export type ModelMessage = Message & { readonly state?: AppliedState | undefined };

export type MessageFields = Partial<ModelMessage> & Pick<Message, 'type' | 'to'>;

/** Names every field, because spreading them dominated the run time. */
export function modelMessage(from: bigint, term: number, fields: MessageFields): ModelMessage {
  return {
    to: fields.to,
    from: fields.from ?? from,
    term: fields.term ?? term,
    logTerm: fields.logTerm ?? 0,
    index: fields.index ?? 0,
    entries: fields.entries ?? [],
    commit: fields.commit ?? 0,
    reject: fields.reject ?? false,
    rejectHint: fields.rejectHint ?? 0,
    context: fields.context ?? EMPTY_BYTES,
    type: fields.type,
    state: fields.state,
  };
}
