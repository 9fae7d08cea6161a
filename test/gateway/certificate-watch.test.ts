import { expect, test, vi } from 'vitest';
import type { observeMembers } from '../../src/client-apps/certificates/observe.ts';
import { CertificateWatch, CHECK_INTERVAL_MS } from '../../src/gateway/certificate-watch.ts';
import { useFakeClock } from '../kit/clock.ts';

const [A, B] = ['https://a:2379', 'https://b:2379'];
const CLUSTERS = [A, B].map(url => ({ endpoints: [url], files: {} }));

test('a warning outlasts silence and ends with the repair, after which checks are rare', async () => {
  useFakeClock();
  const observe = vi.fn<typeof observeMembers>();
  const watch = new CertificateWatch('127.0.0.1', observe);
  const problemsAfter = async (ofB: object, clusters = CLUSTERS): Promise<number> => {
    observe.mockResolvedValue([
      { url: A, acceptsAnonymous: true },
      { url: B, ...ofB },
    ]);
    vi.advanceTimersByTime(CHECK_INTERVAL_MS.otherwise);
    await watch.update(clusters);
    return watch.problems.length;
  };
  expect(await problemsAfter({})).toBe(0);
  expect(await problemsAfter({ acceptsAnonymous: false })).toBe(1);
  expect(await problemsAfter({})).toBe(1);
  expect(await problemsAfter({ acceptsAnonymous: true })).toBe(0);
  expect(await problemsAfter({ acceptsAnonymous: false })).toBe(0);
  const grown = [...CLUSTERS, { endpoints: ['https://c:2379'], files: {} }];
  expect(await problemsAfter({ acceptsAnonymous: false }, grown)).toBe(1);
});

test('an unusable file is a problem, and does not stop the gateway', async () => {
  const watch = new CertificateWatch('127.0.0.1');
  await watch.update([{ endpoints: [], files: { ca: import.meta.filename } }]);
  expect(watch.problems).toEqual([expect.stringContaining('contains no certificate')]);
});
