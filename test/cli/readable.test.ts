import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { toByteString, utf8ToByteString } from '../../src/base/model/bytes.ts';
import { quoteReadable, readableJson, requoteReadable } from '../../src/cli/terminal/readable.ts';
import { describeKeys } from '../../src/etcd/wire/describe.ts';

test.each([
  ['', '""'],
  ['/配置/zoe\u0308 🙂', '"/配置/zoe\u0308 🙂"'],
  [String.raw`{"uri":"/a\n\"b\""}`, String.raw`'{"uri":"/a\n\"b\""}'`],
  [`{"a":"it's"}`, String.raw`'{"a":"it\x27s"}'`],
  ["it's", `"it's"`],
  ['\n\x1b[2J\x7f\x9b', String.raw`"\x0a\x1b[2J\x7f\xc2\x9b"`],
  ['\ufeffa\u202e\u200b', String.raw`"\xef\xbb\xbfa\xe2\x80\xae\xe2\x80\x8b"`],
  ['\xa0\u3164\u{e0041}', String.raw`"\xc2\xa0\xe3\x85\xa4\xf3\xa0\x81\x81"`],
  ['\u0308', String.raw`"\xcc\x88"`],
  ['\\x0a\\\n\\', String.raw`"\x5cx0a\x5c\x0a\x5c"`],
])('%j is shown as %s', (text, shown) => {
  expect(quoteReadable(utf8ToByteString(text))).toBe(shown);
});

test('invalid UTF-8 is escaped, and the text around it is kept', () => {
  expect(quoteReadable(Buffer.from('ffe9858de985c0afeda080', 'hex'))).toBe(
    String.raw`"\xff配\xe9\x85\xc0\xaf\xed\xa0\x80"`,
  );
});

test('the bytes can be recovered from what is shown', async () => {
  const piece = fc.oneof(
    fc.constantFrom('\\', 'x', '5c', '"', "'", '\n').map(text => Buffer.from(text)),
    fc.nat(0x1ffff).map(code => Buffer.from(String.fromCodePoint(code))),
    fc.uint8Array({ maxLength: 3 }),
  );
  const property = fc.property(fc.array(piece), pieces => {
    const bytes = Buffer.concat(pieces);
    const shown = quoteReadable(bytes);
    const inner = shown.slice(1, -1);
    expect(inner).not.toContain(shown[0]);
    expect(inner).not.toMatch(/\p{C}/u);
    const recovered = utf8ToByteString(inner).replaceAll(/\\x([0-9a-f]{2})/g, (_, hex) =>
      Buffer.from(hex, 'hex').toString('latin1'),
    );
    expect(recovered).toBe(toByteString(bytes));
  });
  await fc.assert(property, { numRuns: 300 });
});

test('the keys of a request are shown like other keys', () => {
  const range = describeKeys(utf8ToByteString('/配"\n'), utf8ToByteString('/配0'));
  expect(requoteReadable(range)).toBe(String.raw`['/配"\x0a', "/配0")`);
});

test('JSON escapes invisible characters without changing its data', () => {
  const data = { key: '配 \x9b\u202e\u{e0041}' };
  expect(readableJson(data)).toBe('{"key":"配 \\u009b\\u202e\\udb40\\udc41"}');
  expect(JSON.parse(readableJson(data))).toEqual(data);
});
