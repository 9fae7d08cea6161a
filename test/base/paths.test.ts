import { beforeEach, describe, expect, test, vi } from 'vitest';
import { firstAnswering, PathReturn } from '../../src/base/net/paths.ts';
import { useFakeClock } from '../kit/clock.ts';

beforeEach(useFakeClock);

/** An address answers, refuses or stays silent, as its name says. */
function probeByName(probed: string[] = []) {
  return (address: string) => {
    probed.push(address);
    if (address.startsWith('silent')) return new Promise(() => undefined);
    return address.startsWith('up') ? Promise.resolve() : Promise.reject(new Error(address));
  };
}

describe('firstAnswering', () => {
  test.each([
    [['up 1', 'up 2'], ['up 1']],
    [
      ['refusing', 'up 1', 'up 2'],
      ['refusing', 'up 1'],
    ],
    [
      ['silent 1', 'silent 2', 'up 1', 'up 2'],
      ['silent 1', 'silent 2', 'up 1'],
    ],
  ])('of %j probes only %j', async (addresses, expected) => {
    const probed: string[] = [];
    const found = firstAnswering(addresses, probeByName(probed));
    await vi.advanceTimersByTimeAsync(5_000);
    expect(await found).toBe('up 1');
    expect(probed).toEqual(expected);
  });

  test('reports the error of each address if none answers', async () => {
    await expect(firstAnswering(['a', 'b'], probeByName())).rejects.toMatchObject({
      errors: [{ message: 'a' }, { message: 'b' }],
    });
  });
});

describe('PathReturn', () => {
  function onFallback() {
    const line = { isUp: true, returns: 0 };
    const pathReturn = new PathReturn({
      preferred: () => ['line'],
      probe: () => probeByName()(line.isUp ? 'up' : 'down'),
      onReturn: () => {
        line.returns += 1;
      },
    });
    pathReturn.restart();
    return { line, pathReturn };
  }

  test('stays away from a line that keeps failing, and returns once it is stable', async () => {
    const { line } = onFallback();
    for (let flaps = 0; flaps < 20; flaps += 1) {
      line.isUp = !line.isUp;
      await vi.advanceTimersByTimeAsync(6_000);
    }
    expect(line.returns).toBe(0);
    await vi.advanceTimersByTimeAsync(60_000);
    expect(line.returns).toBe(1);
  });

  test('waits longer after a return that did not last', async () => {
    const { line, pathReturn } = onFallback();
    await vi.advanceTimersByTimeAsync(14_000);
    expect(line.returns).toBe(1);
    pathReturn.restart();
    await vi.advanceTimersByTimeAsync(14_000);
    expect(line.returns).toBe(1);
    await vi.advanceTimersByTimeAsync(10_000);
    expect(line.returns).toBe(2);
  });

  test('does not return after it was stopped', async () => {
    const { line, pathReturn } = onFallback();
    await vi.advanceTimersByTimeAsync(6_000);
    pathReturn.stop();
    await vi.advanceTimersByTimeAsync(60_000);
    expect(line.returns).toBe(0);
  });
});
