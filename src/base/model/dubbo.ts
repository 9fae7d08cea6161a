import type { ByteString } from './bytes.ts';

/*
 * etcd has no directories, so Dubbo's clients put a key for each, even if they only subscribe. Java's
 * value is the hash code of the key, and dubbo-go's is empty. No client reads these values.
 */

/** /dubbo/config/dubbo holds the configuration center's rules. */
const DIRECTORY =
  /(^|(?<!\/config)\/)dubbo(\/[^/]+(\/(providers|consumers|routers|configurators))?)?$/;
const CONSUMER = /\/consumers\/(consumer|dubbo)%3A[^/]*$/;
/** What ZooKeeper's clients put into a directory's node: nothing, or with Curator their address. */
const NO_DATA = /^(\d+(\.\d+){3}|[\da-f]*(:[\da-f]*){2,7}(%\w+)?)?$/;
const MAX_VALUE_BYTES = 64;

/** True if a Dubbo client may have put this key to stand for a directory. */
export function isDubboDirectory(key: ByteString, value: Uint8Array): boolean {
  if (value.length === 0) return DIRECTORY.test(key);
  return value.length <= MAX_VALUE_BYTES && textOf(value) === String(javaHashCode(key));
}

/** True if two values of a key are equal, or differ only because a Dubbo client has put the directory again. */
export function isEquivalent(key: ByteString, wanted: Uint8Array, found: Uint8Array): boolean {
  if (Buffer.compare(wanted, found) === 0) return true;
  const text = textOf(wanted);
  const hasNoData = text !== undefined && (NO_DATA.test(text) || isDubboDirectory(key, wanted));
  return hasNoData && isDubboDirectory(key, found);
}

/** True for every key that a Dubbo consumer writes when it subscribes. */
export function isWrittenBySubscriber(key: ByteString, value: Uint8Array): boolean {
  return CONSUMER.test(key) || isDubboDirectory(key, value);
}

function textOf(value: Uint8Array): string | undefined {
  return value.length > MAX_VALUE_BYTES ? undefined : String.fromCharCode(...value);
}

/** Dubbo URL-encodes its paths, so their bytes are their characters. */
function javaHashCode(text: string): number {
  let hash = 0;
  for (let i = 0; i < text.length; i += 1) hash = (Math.imul(hash, 31) + text.charCodeAt(i)) | 0;
  return hash;
}
