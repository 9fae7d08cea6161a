import { expect, test } from 'vitest';
import { type GivenFlags, loadConfig } from '../../../src/config/load.ts';
import { KeySurvey } from '../../../src/mirror/audit/key-survey.ts';
import { MemoryState } from '../../apply/memory-state.ts';
import { put } from './state.ts';

function surveyOf(flags: GivenFlags, keys: readonly string[], value?: string): KeySurvey {
  const [survey, state] = [new KeySurvey(loadConfig(flags, {})), new MemoryState()];
  for (const key of keys) put(state, key, value);
  survey.update(state);
  return survey;
}

test.each<[GivenFlags, string[], string, boolean]>([
  [{}, ['/a', '/registry/pods/p'], 'k8s\0pod', true],
  [{}, ['/a'], 'v', false],
  [{}, ['/registry/web/1'], '10.0.0.1:80', false],
  [{}, ['/custom/pods/p'], 'k8s\0pod', true],
  [{ prefix: '/custom/' }, ['/a', '/custom/pods/p'], 'k8s\0pod', true],
  [{ prefix: '/registry/pods/' }, ['/registry/pods/p'], 'k8s\0pod', true],
  [{ prefix: '/a' }, ['/a', '/registry/pods/p'], 'v', false],
  [{ excludePrefix: '/registry/' }, ['/registry/pods/p'], 'k8s\0pod', false],
  [
    { excludePrefix: '/registry/events/' },
    ['/registry/events/e', '/registry/pods/p'],
    'k8s\0pod',
    true,
  ],
])(
  'with %j, the keys %j with the value %j belong to Kubernetes: %s',
  (flags, keys, value, expected) => {
    expect(surveyOf(flags, keys, value).result?.kubernetes).toBe(expected);
  },
);

test.each<[GivenFlags, string[], string | undefined]>([
  [{}, [], undefined],
  [{ prefix: '/a/' }, ['/a/1'], undefined],
  [{ prefix: '/a/' }, ['/b/1'], '--prefix=/a/ matches no key'],
  [{ prefix: '/a/,/b/' }, ['/b/1'], undefined],
  [{ prefix: '/a/*,/b/' }, ['/a/1', '/b/1'], 'Wildcards are not supported'],
  [{ prefix: '/a/', excludePrefix: '/a/x' }, ['/a/x1'], '--prefix=/a/ matches no key'],
])('with %j and the keys %j, the problem is: %s', (flags, keys, text) => {
  expect(surveyOf(flags, keys).result?.unmatched).toEqual(text && expect.stringContaining(text));
});

test('the absence of a prefix is reported', () => {
  expect(surveyOf({}, ['/a']).result?.no_prefix).toBe(true);
});

test('a prefix that has matched once may become empty', () => {
  const survey = surveyOf({ prefix: '/locks/' }, ['/locks/1']);
  survey.update(new MemoryState());
  expect(survey.result).toEqual({ kubernetes: false, unmatched: undefined });
});

test('lists the prefixes that have matched nothing', () => {
  expect(surveyOf({ prefix: '/a/,/typo/' }, ['/a/1']).result?.empty_prefixes).toEqual(['/typo/']);
});
