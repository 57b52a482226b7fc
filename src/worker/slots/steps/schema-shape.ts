// Identifies the shape of a schema, to tell a deploy that changes a task's input from one that does not. It uses
// Standard JSON Schema, which describes fields and types but not custom checks.

import { createHash } from "node:crypto";

type Converter = Readonly<Record<"input" | "output", (options: object) => unknown>>;

export interface DescribedSchema {
  readonly "~standard": object;
}

interface ZodPart {
  readonly zodSchema: { readonly def: { readonly type: string; readonly transform?: unknown } };
  readonly jsonSchema: Record<string, unknown>;
}

/** Without these, Zod refuses to describe a Date or a transform, and includes the value of a random default. */
const zodOptions = {
  unrepresentable: "any",
  override({ zodSchema: { def }, jsonSchema }: ZodPart): void {
    jsonSchema["default"] = undefined;
    jsonSchema[`zod.${def.type}`] = String(def.transform);
  },
};

const shapes = new WeakMap<DescribedSchema, string | undefined>();

/** Returns a digest, or undefined if the schema cannot describe itself. */
export function shapeOf(schema: DescribedSchema): string | undefined {
  if (!shapes.has(schema)) shapes.set(schema, digestOf(schema["~standard"]));
  return shapes.get(schema);
}

function digestOf(standard: { vendor?: string; jsonSchema?: Converter }): string | undefined {
  const { vendor, jsonSchema } = standard;
  if (!jsonSchema) return undefined;
  const options = { target: "draft-2020-12", libraryOptions: vendor === "zod" ? zodOptions : {} };
  try {
    const json = JSON.stringify([jsonSchema.input(options), jsonSchema.output(options)]);
    return createHash("sha256").update(json).digest("base64url").slice(0, 12);
  } catch {
    // The standard lets a library throw for a type that JSON Schema lacks.
    return undefined;
  }
}
