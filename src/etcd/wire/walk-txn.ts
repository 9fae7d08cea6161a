import type { RequestOp, TxnRequest } from './types.ts';

/**
 * Traverses a transaction depth first, in the order of its operations. It does not recurse: a source with a raised
 * --max-txn-ops accepts transactions that are nested deeper than the call stack allows.
 *
 * @param enter called for each transaction, the outermost included; returns the operations to traverse
 * @param visit called for each operation that is not a transaction
 */
export function walkTxn(
  root: TxnRequest,
  enter: (txn: TxnRequest) => readonly RequestOp[],
  visit: (op: Exclude<RequestOp, TxnRequest>) => void,
): void {
  const stack: RequestOp[] = [root];
  for (let op = stack.pop(); op !== undefined; op = stack.pop()) {
    if (op.kind !== 'txn') {
      visit(op);
      continue;
    }
    const ops = enter(op);
    for (let index = ops.length - 1; index >= 0; index -= 1) stack.push(ops[index] as RequestOp);
  }
}

export function bothBranches({ success, failure }: TxnRequest): readonly RequestOp[] {
  return [...success, ...failure];
}
