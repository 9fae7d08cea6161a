import { expect, test } from 'vitest';
import { describeActiveInstance } from '../../src/cli/service/target.ts';

const writer = { name: 'two', url: 'http://10.1.0.5:9380' };

test('the advice for a passive instance includes the file that has the admin token', () => {
  expect(describeActiveInstance({ writer }, '/etc/my pairs/w.yaml')).toMatch(
    / add --http-url=http:\/\/10\.1\.0\.5:9380 --config='\/etc\/my pairs\/w\.yaml'$/,
  );
  expect(describeActiveInstance({ writer })).toContain('--http-token-file');
  expect(describeActiveInstance({}, '/w.yaml')).not.toContain('--http-url');
});
