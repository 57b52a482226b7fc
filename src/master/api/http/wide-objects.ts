// Rejects a body with an object that has very many keys. A schema would validate and copy every entry before it counts
// them, and some records have no maximum. A user's own values, such as inputs, are not validated, and may be any width.

import { z } from "zod";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { count } from "../../../text/format.ts";

type Schema = z.core.$ZodType;

/** @throws SkeinError `invalid` */
export function checkWidths(schema: Schema, value: unknown): void {
  checkPart(formsOf(schema), value, "");
}

/** `forms` are the schemas that may apply to the value. An unknown field has none. `name` is that of its field. */
function checkPart(forms: readonly Schema[], value: unknown, name: string): void {
  if (!isContainer(value) || forms.some((form) => form instanceof z.ZodUnknown)) return;
  if (Array.isArray(value)) {
    const ofItems = forms.flatMap((one) => (one instanceof z.ZodArray ? formsOf(one.element) : []));
    for (const item of value) checkPart(ofItems, item, name);
    return;
  }
  const keys = Object.keys(value);
  if (keys.length > limits.objectKeysMax) throw tooWide(name, keys.length);
  for (const key of keys) {
    const part: unknown = Reflect.get(value, key);
    if (isContainer(part)) checkPart(formsOfField(forms, key), part, key);
  }
}

function isContainer(value: unknown): value is object {
  return typeof value === "object" && value !== null;
}

function formsOfField(forms: readonly Schema[], key: string): Schema[] {
  return forms.flatMap((form) =>
    form instanceof z.ZodObject && Object.hasOwn(form.shape, key) ? formsOf(form.shape[key]) : [],
  );
}

/** Resolves unions, and wrappers such as `optional` and `default`. */
function formsOf(schema: Schema): Schema[] {
  if (schema instanceof z.ZodUnion) return schema.options.flatMap(formsOf);
  if (schema instanceof z.ZodPipe) return formsOf(schema.in);
  const inner = schema instanceof z.ZodType && "innerType" in schema.def && schema.def.innerType;
  return inner instanceof z.ZodType ? formsOf(inner) : [schema];
}

function tooWide(name: string, keys: number): SkeinError {
  const what = name === "" ? "The body" : `The body: ${name.slice(0, 64)}`;
  const message = `${what} has ${count(keys)} keys, which exceeds the limit of ${count(limits.objectKeysMax)}.`;
  return new SkeinError("invalid", message, { hint: "Put data in the job's input instead." });
}
