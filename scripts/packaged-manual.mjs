// Adapts a copy of the project's files to a package, whose contents are `files` in package.json.
// Plain JavaScript without dependencies, since the image's build runs it.
import { existsSync, lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

const LINK = /!?\[([^\]]*)\]\((?!\w+:)([^)#\s]+)[^)]*\)/g;

/**
 * Deletes the excluded files, copies those behind symbolic links, which npm would drop, and turns
 * each link that would dangle into text. Never call this on a working tree.
 *
 * @param {string} copy
 */
export function adaptManual(copy) {
  const { files } = JSON.parse(readFileSync(join(copy, 'package.json'), 'utf8'));
  for (const name of files.filter(name => name.startsWith('!')))
    rmSync(join(copy, name.slice(1)), { recursive: true, force: true });
  const packaged = new Set(files.flatMap(name => pathsAt(copy, name)));
  for (const name of packaged) {
    const path = join(copy, name);
    if (lstatSync(path).isSymbolicLink()) {
      const content = readFileSync(path);
      rmSync(path);
      writeFileSync(path, content);
    }
    if (!name.endsWith('.md')) continue;
    const page = readFileSync(path, 'utf8').replaceAll(LINK, (link, text, href) => {
      const target = join(dirname(name), href).replace(/\/$/, '');
      return packaged.has(target) ? link : `${text} (\`${target}\` in the source repository)`;
    });
    writeFileSync(path, page);
  }
}

function pathsAt(root, name) {
  const path = join(root, name);
  if (!existsSync(path)) return [];
  const children = lstatSync(path).isDirectory() ? readdirSync(path) : [];
  return [name, ...children.flatMap(child => pathsAt(root, join(name, child)))];
}
