// The building blocks for the schemas of the messages on WebSockets, between workers and masters and among masters.
//
// A message is validated, never parsed: the receiver keeps the decoded object. So its bytes are not copied, and the
// fields of a newer version pass through. A default or a transformation in a schema would have no effect.
//
// Validation of a list stops at the first failed check. Otherwise zod would record an issue for each of a million invalid
// items (P7).

import { z } from "zod";
import { hashPattern, namePattern } from "./ids.ts";
import type { JournalPosition } from "./model/cluster.ts";

/** The type of the values that a schema accepts. */
export type Valid<Schema> = Immutable<z.output<Schema>>;
type Immutable<T> = T extends Uint8Array
  ? T
  : T extends object
    ? { readonly [Key in keyof T]: Immutable<T[Key]> }
    : T;

const abort = true;

/** The longest string in a message, unless its schema says otherwise. */
export const textMax = 512;
export const text = z.string();
export const textUpTo = (max: number) => text.max(max, { abort });
export const shortText = textUpTo(textMax);
export const matching = (pattern: RegExp, what: string) =>
  text.regex(pattern, { abort, error: `not ${what}` });
export const name = matching(namePattern, "a name");
export const hash = matching(hashPattern, "a hash");
export const incarnation = matching(/^[0-9a-zA-Z]{1,64}$/, "letters and digits");

export const whole = z.int({ abort }).min(0, { abort });
export const percent = z.number().min(0, { abort }).max(100, { abort });
export const flag = z.boolean().exactOptional();
export const bytes = z.custom<Uint8Array>((value) => value instanceof Uint8Array, "not bytes");
const pairOrLonger = z.tuple([whole, whole], z.unknown());
/** The versions that the sender supports. A newer one may append elements. */
export const versions = z.custom<readonly [min: number, max: number]>(
  (value) => z.validate(pairOrLonger, value),
  "not [min, max]",
);
export const position: z.ZodType<JournalPosition> = z.object({
  term: whole,
  incarnation: shortText,
  index: whole,
  electedWall: whole.exactOptional(),
});

export function message<Kind extends string, Shape extends z.ZodRawShape>(
  kind: Kind,
  shape: Shape,
) {
  return z.object({ kind: z.literal(kind), ...shape });
}

export function byKind<Schema extends z.ZodObject<{ kind: z.ZodLiteral<string> }>>(
  schemas: readonly Schema[],
): ReadonlyMap<unknown, Schema> {
  return new Map(schemas.map((schema) => [schema.shape.kind.value, schema]));
}

const compiled = new WeakMap<z.ZodType, z.ZodType>();

/** A schema is compiled on first use, because most processes receive only a few kinds of messages. */
export function isValid<Schema extends z.ZodType>(
  schema: Schema,
  value: unknown,
): value is Valid<Schema> {
  let validator = compiled.get(schema);
  if (!validator) compiled.set(schema, (validator = z.compile(schema)));
  return z.validate(validator, value);
}
