import { timeOf } from './format.js';

const ISO_TIME = /(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?Z)/;
const HYPHENATED = /(\S*-\S+)/;
/** A flag or value up to this length fits into a line on a phone. */
const UNBROKEN_LENGTH = 28;

/**
 * @param {string} id
 * @param {[string, string | Node][]} rows
 */
export function setRows(id, rows) {
  setChildren(
    id,
    rows.flatMap(([name, value]) => [
      node('dt', '', name),
      node('dd', '', ...(typeof value === 'string' ? rich(value) : [value])),
    ]),
  );
}

/**
 * @param {string} id
 * @param {string} words
 */
export function setText(id, words) {
  const target = byId(id);
  // Skip unchanged text, which screen readers would announce again.
  if (target.textContent !== words) target.textContent = words;
}

/**
 * @param {string} id
 * @param {string} words see `rich`
 */
export function setRichText(id, words) {
  setChildren(id, rich(words));
}

/**
 * Replaces an element's content if it has changed, so that a selection survives the next poll.
 * @param {string} id
 * @param {(string | Node)[]} children
 */
export function setChildren(id, children) {
  const target = byId(id);
  const next = /** @type {HTMLElement} */ (target.cloneNode());
  next.append(...children);
  if (!next.isEqualNode(target)) target.replaceChildren(...next.childNodes);
}

/**
 * Renders parts in backticks as code, and ISO 8601 times in the reader's time zone.
 * @param {string} words
 * @returns {(string | Node)[]}
 */
export function rich(words) {
  return words.split('`').flatMap((part, i) => {
    if (i % 2 === 1) return [codeNode(part)];
    return part
      .split(ISO_TIME)
      .flatMap((piece, j) => (j % 2 === 1 ? [timeNode(piece)] : prose(piece)));
  });
}

/**
 * @param {string} words
 * @returns {(string | Node)[]}
 */
function prose(words) {
  return words
    .split(HYPHENATED)
    .map((piece, i) => (i % 2 === 1 ? node('span', 'word', piece) : piece));
}

/** @param {string} command */
function codeNode(command) {
  const words = command
    .split(/( )|(?<==)/)
    .filter(Boolean)
    .map(word => (word === ' ' || word.length > UNBROKEN_LENGTH ? word : node('span', '', word)));
  return node('code', '', ...words);
}

/** @param {string} iso */
function timeNode(iso) {
  const time = node('time', '', timeOf(Date.parse(iso)));
  time.setAttribute('datetime', iso);
  time.title = iso;
  return time;
}

/**
 * Returns a link to the status page of another instance.
 * @param {{ readonly name: string, readonly url: string }} replica
 */
export function linkTo({ name, url }) {
  if (!/^https?:/.test(url)) return name;
  const link = /** @type {HTMLAnchorElement} */ (node('a', '', name));
  link.href = url;
  return link;
}

/**
 * Creates an element. Strings become text nodes, so data from the server is never parsed as HTML.
 * @param {string} name
 * @param {string} className
 * @param {...(string | Node)} content
 */
export function node(name, className, ...content) {
  const element = document.createElement(name);
  if (className !== '') element.className = className;
  element.append(...content);
  return element;
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}
