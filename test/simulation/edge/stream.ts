import type { IncomingMessage } from './http.ts';

/* Replaces node:stream/promises, for the streams of fs.ts and http.ts. */

export interface Sink {
  write(chunk: Uint8Array): unknown;
  end(): unknown;
  destroy?(): void;
}

export async function pipeline(source: AsyncIterable<Uint8Array>, sink: Sink): Promise<void> {
  try {
    for await (const chunk of source) sink.write(chunk);
  } catch (error) {
    sink.destroy?.();
    throw error;
  }
  await sink.end();
}

export async function finished(message: IncomingMessage): Promise<void> {
  await message.readAll();
}
