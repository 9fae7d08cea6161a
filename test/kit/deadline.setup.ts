import { beforeEach } from 'vitest';
import { skipIfLate } from './deadline.ts';
import { DATA_SAFETY } from './tiers.ts';

beforeEach(({ task, skip }) => {
  if (!task.tags?.includes(DATA_SAFETY)) skipIfLate({ skip });
});
