import { expect, test } from 'vitest';
import { z } from 'zod';
import {
  decodeJson,
  HEX_ID,
  lenient,
  NATURAL,
  validItems,
} from '../../src/base/util/stored-json.ts';

const SCHEMA = z.object({ index: NATURAL, id: lenient(HEX_ID), members: validItems(HEX_ID) });
const decode = (text: string) => decodeJson(SCHEMA, Buffer.from(text));

test('IDs keep all 64 bits; unknown fields and invalid items are skipped', () => {
  const text = '{"index":0,"id":"ffffffffffffffff","members":["a",7,"A","","b"],"later":true}';
  expect(decode(text)).toEqual({ index: 0, id: 2n ** 64n - 1n, members: [10n, 11n] });
});

test.each([undefined, null, 7, '10000000000000000'])('a lenient ID of %s counts as absent', id => {
  expect(decode(JSON.stringify({ index: 1, id, members: [] }))).toEqual({ index: 1, members: [] });
});

test.each(['-1', '1.5', '9007199254740992', '"1"', 'null', '{'])(
  'an index of %s is refused',
  index => {
    expect(decode(`{"index":${index},"members":[]}`)).toBeUndefined();
  },
);
