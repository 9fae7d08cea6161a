import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { settingsOf } from './manual.ts';

const unindented = (code: string): string => code.replace(/^\s+/gm, '');

test.each([
  ['gRPC resolver', 'clients/resolver.go'],
  ['jetcd', 'Jetcd.java'],
])("the manual's code for %s is that of %s", (heading, file) => {
  const source = readFileSync(new URL(file, import.meta.url), 'utf8');
  expect(unindented(source)).toContain(unindented(settingsOf(heading)));
});

test.each(['go-zero', 'grpc-proxy', 'CoreDNS', 'Vault', 'Patroni', 'Dubbo'])(
  "the manual's settings for %s have the examples that the drill replaces",
  heading => expect(settingsOf(heading)).toMatch(/etcd\.example\.com:23790.*\/etc\/shop\//s),
);
