import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';

const src = join(dirname(dirname(fileURLToPath(import.meta.url))), 'src');

const files = readdirSync(src, { recursive: true, encoding: 'utf8' }).filter(
  name => name.endsWith('.ts') && !name.includes('generated'),
);

/** The rooms of src/ from the ground up: files of a room import from it and from those before it, types included. */
const ROOMS = [
  'model',
  'ops',
  'wire',
  'etcd',
  'log',
  'raft',
  'apply',
  'state',
  'snapshot',
  'wal',
  'transport',
  'auth',
  'destination',
  'data',
  'config',
  'access',
  'source',
  'pair',
  'ha',
  'seat',
  'watch',
  'zookeeper',
  'pipeline',
  'verify',
  'promote',
  'status',
  'bootstrap',
  'standby',
  'preflight',
  'syncer',
  'cli',
];
/** Rooms of one kind of source: all others know the port in src/mirror/source. */
const KINDS = {
  raft: ['raft', 'apply', 'transport', 'wal', 'seat', 'standby'],
  watch: ['watch'],
  zookeeper: ['zookeeper'],
};
const PURE = /^(model|wire|raft|apply|destination\/planner|standby\/core)\//;
/** Lines after which a file is sure to have a second job. */
const MOST_LINES = 640;

function textOf(file: string): string {
  return readFileSync(join(src, file), 'utf8');
}

function importsOf(file: string, text: string): readonly string[] {
  return [...text.matchAll(/from '(\.[^']+)'/g)].map(([, path = '']) =>
    relative(src, join(src, dirname(file), path)),
  );
}

function roomOf(file: string): string {
  return file.split('/')[0] ?? '';
}

test('every file is in a room that is listed', () => {
  expect(files.filter(file => !ROOMS.includes(roomOf(file)))).toEqual([]);
});

test('imports go down, from room to room', () => {
  const upwards = files.flatMap(file =>
    importsOf(file, textOf(file))
      .filter(imported => ROOMS.indexOf(roomOf(imported)) > ROOMS.indexOf(roomOf(file)))
      .map(imported => `${file} -> ${imported}`),
  );
  expect(upwards).toEqual([]);
});

test('what is of one kind of source is known to it, to folders of its name, and to the composition', () => {
  const nosy = Object.entries(KINDS).flatMap(([kind, rooms]) =>
    files
      .filter(file => ![...rooms, 'syncer'].includes(roomOf(file)) && !file.includes(`/${kind}/`))
      .flatMap(file =>
        importsOf(file, textOf(file))
          .filter(imported => rooms.includes(roomOf(imported)))
          .map(imported => `${file} -> ${imported}`),
      ),
  );
  expect(nosy).toEqual([]);
});

test('the pure rooms have no file, socket, clock, timer or random number', () => {
  const impure = files
    .filter(file => PURE.test(file))
    .filter(file =>
      /from 'node:|Date\.now|performance\.|Math\.random|setTimeout|process\./.test(textOf(file)),
    );
  expect(impure).toEqual([]);
});

test('no import goes round in a circle, be it of types', () => {
  const done = new Set<string>();
  const circles: string[] = [];
  const visit = (file: string, path: readonly string[]): void => {
    if (path.includes(file)) circles.push([...path, file].join(' -> '));
    if (path.includes(file) || done.has(file) || !files.includes(file)) return;
    for (const next of importsOf(file, textOf(file))) visit(next, [...path, file]);
    done.add(file);
  };
  for (const file of files) visit(file, []);
  expect(circles).toEqual([]);
});

test('no file is too long', () => {
  expect(files.filter(file => textOf(file).split('\n').length > MOST_LINES)).toEqual([]);
});
