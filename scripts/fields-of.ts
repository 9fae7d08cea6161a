/**
 * The dotted paths of all fields of an object, recursively, such as `lag.seconds`. An array has the
 * fields of its items.
 */
export type FieldsOf<T> = T extends readonly (infer Item)[]
  ? FieldsOf<Item>
  : T extends object
    ? { [K in keyof T & string]-?: K | `${K}.${FieldsOf<NonNullable<T[K]>>}` }[keyof T & string]
    : never;
