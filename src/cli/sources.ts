export { sourceOf } from '../mirror/sources/sources.ts';
