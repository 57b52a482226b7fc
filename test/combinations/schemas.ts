// Input schemas that draw a value, so that parsing the same input twice gives two results.

import { inspect } from "node:util";
import { z } from "zod";
import { randomFor } from "./virtual-time.ts";

interface Drawing {
  readonly schema: z.ZodType;
  readonly given?: unknown;
  /** Skein may be unable to record the value. The task declares that it may change, and Skein must then warn. */
  readonly mayOnlyWarn?: true;
}

const draw = () => randomFor("schemas").hex(8);

class Voucher {
  readonly code = draw();
}

const line = z.object({ place: z.number(), id: z.string().default(draw) });

const drawings = {
  default: { schema: z.string().default(draw) },
  empty: { schema: z.string().transform((text) => text || draw()), given: "" },
  relative: { schema: z.number().transform((days) => Date.now() + days * 86_400_000), given: 3 },
  date: { schema: z.date().default(() => new Date(Date.now())) },
  frozen: { schema: line.readonly(), given: { place: 1 } },
  sorted: {
    schema: z.array(line).transform((lines) => lines.toSorted((a, b) => a.place - b.place)),
    given: [{ place: 2, id: "given" }, { place: 1 }],
  },
  map: {
    schema: z.array(z.string()).transform((names) => new Map(names.map((one) => [one, draw()]))),
    given: ["seat"],
  },
  caught: { schema: z.uuid().catch(draw), given: "none", mayOnlyWarn: true },
  instance: {
    schema: z.number().transform(() => new Voucher()),
    given: 1,
    mayOnlyWarn: true,
  },
} as const satisfies Record<string, Drawing>;

export type DrawingName = keyof typeof drawings;

// The keys are those of the literal above.
export const drawingNames = Object.keys(drawings) as DrawingName[];

export function drawingOf(name: DrawingName): Drawing {
  return drawings[name];
}

/** Parses a customer, and passes all its other fields through. */
export function schemaOf(name: DrawingName): z.ZodType {
  return z.looseObject({ drawn: drawings[name].schema });
}

export function textOf(drawn: unknown): string {
  return inspect(drawn, { breakLength: Infinity });
}
