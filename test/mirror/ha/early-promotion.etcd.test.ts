// @module-tag ci

import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { binariesFor } from '../../kit/binaries.ts';
import { HaPair, isWarm } from '../../kit/ha-pair.ts';

test('a failover that reaches a starting instance is refused once that turns out to be passive', async () => {
  const programs = await binariesFor('3.6');
  const syncerArgs = ['--ha-lease-ttl=60'];
  await using pair = await HaPair.start({ source: programs, destination: programs, syncerArgs });
  await pair.startActive();
  const late = pair.at(1);
  late.start();
  await late.until(isWarm);
  await late.kill();

  // This keeps it out of the election.
  pair.destination.members[0]?.signal('SIGSTOP');
  late.start();
  await late.until(({ phase }) => phase === 'starting');
  const response = await fetch(`http://${late.httpAddress}/v1/promote`, {
    method: 'POST',
    headers: {
      authorization: `Bearer ${readFileSync(pair.tokenFile, 'utf8').trim()}`,
      'content-type': 'application/json',
    },
    body: JSON.stringify({ accept_loss: true }),
  });
  pair.destination.members[0]?.signal('SIGCONT');
  expect(response.status).toBe(202);

  await late.until(isWarm);
  expect((await late.status()).promotion?.error).toMatchObject({ code: 'PROMOTE_STANDBY' });
});
