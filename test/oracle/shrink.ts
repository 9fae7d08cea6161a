/**
 * Returns the shortest list found within `budget` tries for which `fails` is still true, or
 * undefined if the whole list does not fail. Uses delta debugging: it drops chunks, starting with
 * halves.
 */
export async function shrink<T>(
  items: readonly T[],
  fails: (items: readonly T[]) => Promise<boolean>,
  budget: number,
): Promise<readonly T[] | undefined> {
  let tries = budget;
  const stillFails = async (candidate: readonly T[]): Promise<boolean> => {
    tries -= 1;
    return await fails(candidate);
  };
  if (!(await stillFails(items))) return undefined;
  let shortest = items;
  for (let size = Math.ceil(shortest.length / 2); tries > 0;) {
    let shorter = false;
    for (let from = 0; from < shortest.length && tries > 0;) {
      const candidate = [...shortest.slice(0, from), ...shortest.slice(from + size)];
      if (candidate.length < shortest.length && (await stillFails(candidate))) {
        shortest = candidate;
        shorter = true;
      } else {
        from += size;
      }
    }
    if (size === 1 && !shorter) break;
    size = Math.max(1, Math.floor(size / 2));
  }
  return shortest;
}
