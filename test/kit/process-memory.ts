import { closeSync, openSync, readFileSync, readSync } from 'node:fs';
import { type TextMatch, TextSearch } from './text-search.ts';

const CHUNK_BYTES = 4 * 1024 * 1024;

/**
 * Searches for texts in the memory that a core dump of the process would contain: readable
 * anonymous mappings and writable private file mappings. Linux only; the process must be a child of
 * this one.
 */
export function searchProcessMemory(pid: number, texts: readonly string[]): TextMatch[] {
  const search = new TextSearch(texts);
  const found: TextMatch[] = [];
  const buffer = Buffer.alloc(CHUNK_BYTES);
  const memory = openSync(`/proc/${pid}/mem`, 'r');
  try {
    for (const [start, end] of dumpedRegions(pid)) {
      for (let at = start; at < end; at += CHUNK_BYTES - search.overlap) {
        const length = Math.min(CHUNK_BYTES, end - at);
        found.push(...search.findIn(buffer.subarray(0, readChunk(memory, buffer, length, at))));
      }
    }
  } finally {
    closeSync(memory);
  }
  return found;
}

/** The regions that go into a core dump by default (core(5), coredump_filter): [start, end). */
function dumpedRegions(pid: number): [number, number][] {
  const regions: [number, number][] = [];
  for (const line of readFileSync(`/proc/${pid}/maps`, 'utf8').split('\n')) {
    const [range = '', mode = '', , , inode, path = ''] = line.split(/\s+/);
    const isWritten = inode === '0' || (mode[1] === 'w' && mode[3] === 'p');
    if (!mode.startsWith('r') || !isWritten || path.startsWith('[v')) continue;
    const [start = '', end = ''] = range.split('-');
    regions.push([Number.parseInt(start, 16), Number.parseInt(end, 16)]);
  }
  return regions;
}

/** Returns the number of bytes read, or 0 if the region has since been unmapped. */
function readChunk(memory: number, buffer: Buffer, length: number, at: number): number {
  try {
    return readSync(memory, buffer, 0, length, at);
  } catch {
    return 0;
  }
}
