import { etcdError } from '../errors.ts';
import { range } from '../store/range.ts';
import { Transaction } from '../store/transaction.ts';
import {
  CompactionRequest,
  DeleteRangeRequest,
  DeleteRangeResponse,
  HeaderOnly,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../wire/kv.ts';
import { accessOf } from './caller.ts';
import { awaitReadIndex, headerOf, type Service, throughRaft, unary } from './service.ts';
import { validateKey, validatePut, validateRange, validateTxn } from './validate.ts';

export const KV_SERVICE: Service = {
  'KV/Range': unary(RangeRequest, RangeResponse, async (member, request, call) => {
    if (member.isLearner && !request.serializable) throw etcdError('notForLearner');
    validateRange(request);
    if (!request.serializable) await awaitReadIndex(member);
    accessOf(member, call).requireOperation({ range: request });
    return { ...range(member.state.store, request), header: headerOf(member) };
  }),

  'KV/Put': unary(PutRequest, PutResponse, async (member, request, call) => {
    validatePut(request);
    const { put, header } = await throughRaft(member, call, { put: request });
    return { ...put, header };
  }),

  'KV/DeleteRange': unary(
    DeleteRangeRequest,
    DeleteRangeResponse,
    async (member, request, call) => {
      validateKey(request);
      const { deleteRange, header } = await throughRaft(member, call, { deleteRange: request });
      return { ...deleteRange, header };
    },
  ),

  'KV/Txn': unary(TxnRequest, TxnResponse, async (member, request, call) => {
    validateTxn(request);
    const reads = [...request.success, ...request.failure].map(op => op.range);
    if (reads.includes(undefined)) {
      const { txn, header } = await throughRaft(member, call, { txn: request });
      return { ...(txn as TxnResponse), header };
    }
    if (!reads.every(read => read?.serializable)) await awaitReadIndex(member);
    accessOf(member, call).requireOperation({ txn: request });
    const { store, leases } = member.state;
    return { ...new Transaction(store, leases).txn(request), header: headerOf(member) };
  }),

  'KV/Compact': unary(CompactionRequest, HeaderOnly, (member, compaction, call) => {
    accessOf(member, call).requireAdmin();
    return throughRaft(member, call, { compaction });
  }),
};
