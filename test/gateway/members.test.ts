import { expect, test } from 'vitest';
import { discoverUrls, PathChoice } from '../../src/gateway/reading/members.ts';

test('discovery adds only the own URLs of a member that are like those in use', () => {
  const configured = ['https://a:1'];
  const advertised = [
    { clientUrls: ['https://a:1', 'https://a:2', 'https://b:23790'], peerUrls: ['https://a:3'] },
    {
      clientUrls: ['https://b:1', 'http://b:2', 'https://b:23790', '?'],
      peerUrls: ['https://b:3'],
    },
    { clientUrls: ['https://localhost:1', 'https://gateway:1'], peerUrls: ['https://localhost:3'] },
  ];
  expect(discoverUrls(advertised, configured, configured)).toEqual(['https://b:1']);
  expect(discoverUrls(advertised, ['https://nat:1'], ['https://nat:1'])).toEqual([]);
});

test('a member returns to its first path once that is stable, and later each time', () => {
  const choice = new PathChoice();
  const line = (sinceMs: number) => ({ path: 'line', member: 'a', sinceMs });
  const second = { ...line(0), path: 'second' };
  expect(choice.choose([line(0), second], 0)).toEqual(['line']);
  for (const [sinceMs, holdMs] of [
    [5_000, 10_000],
    [20_000, 20_000],
  ] as const) {
    expect(choice.choose([second], sinceMs)).toEqual(['second']);
    expect(choice.choose([line(sinceMs), second], sinceMs + holdMs - 1)).toEqual(['second']);
    expect(choice.choose([line(sinceMs), second], sinceMs + holdMs)).toEqual(['line']);
  }
});

test('a second path that merely responds sooner is left at once', () => {
  const choice = new PathChoice();
  const second = { path: 'second', member: 'a', sinceMs: 0 };
  expect(choice.choose([second], 0)).toEqual(['second']);
  expect(choice.choose([{ ...second, path: 'line', sinceMs: 200 }, second], 200)).toEqual(['line']);
});
