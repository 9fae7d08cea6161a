/** Like `map`, but calls `convert` only once for consecutive occurrences of the same object. */
export function mapRepeats<T extends object, R>(items: readonly T[], convert: (item: T) => R): R[] {
  let last: { readonly item: T; readonly result: R } | undefined;
  return items.map(item => {
    if (last?.item !== item) last = { item, result: convert(item) };
    return last.result;
  });
}
