import { createHash } from 'node:crypto';

/** Bytes that depend only on the seed, and do not compress. */
export function randomValue(seed: number | string, bytes: number): Buffer {
  return createHash('shake128', { outputLength: bytes }).update(String(seed)).digest();
}

/** A service's instances as JSON, as a registry stores them, padded with spaces to this size. */
export function registryValue(service: number, bytes: number): Buffer {
  const instances: string[] = [];
  for (let length = 2; ;) {
    const instance = JSON.stringify(instanceOf(service, instances.length));
    length += instance.length + 1;
    if (length > bytes) return Buffer.from(`[${instances.join()}]`.padEnd(bytes));
    instances.push(instance);
  }
}

function instanceOf(service: number, number: number): object {
  const random = randomValue(`${service}/${number}`, 16);
  return {
    id: random.toString('hex', 0, 8),
    name: `shop.order.Service${service}`,
    version: `1.${random.readUInt8(8) % 9}.0`,
    endpoints: [`grpc://10.${random.subarray(9, 12).join('.')}:9000`],
    metadata: {
      zone: `zone-${random.readUInt8(12) % 3}`,
      weight: '100',
      methods: 'create,cancel,list,get,update,refund',
      side: 'provider',
      started: 1_798_630_000_000 + random.readUIntBE(13, 3),
      labels: { team: 'orders', tier: 'backend' },
    },
  };
}
