// Draws requests from the schemas of the routes. Most are valid, and their free texts and numbers are odd.

import { z } from "zod";
import { oddNumbers, oddPieces } from "../../src/lib/odd-values.fixture.ts";
import type { Random } from "../simulator/random.ts";

type Schema = z.core.JSONSchema.JSONSchema;

/** Values for fields whose meaning a schema does not tell, by the field's name. */
export type Known = Readonly<Record<string, () => unknown>>;

/** Some of these are members of every object. */
const names = ["a", "b", "cpu", "7", "constructor", "toString", "__proto__", "x".repeat(128)];

export class Draws {
  readonly #random: Random;
  readonly #known: Known;

  constructor(random: Random, known: Known) {
    this.#random = random;
    this.#known = known;
  }

  /** `usual` names optional fields that most values should have. */
  of(type: z.ZodType, usual: readonly string[] = []): unknown {
    const schema = z.toJSONSchema(type, { io: "input", unrepresentable: "any" });
    const required = [...(schema.required ?? []), ...usual.filter(() => this.#random.chance(0.8))];
    return this.#value({ ...schema, required }, "");
  }

  /** The lengths lie on both sides of those at which codecs change their method. */
  text(most = 300): string {
    const random = this.#random;
    const length = Math.min(most, random.pick([1, 8, 50, 51, 70, 200, 256, 300]));
    let text = random.chance(0.2) ? "\ufeff" : "";
    while (text.length < length) text += random.chance(0.2) ? random.pick(oddPieces) : "word ";
    return text.slice(0, length);
  }

  #value(schema: Schema, field: string): unknown {
    const random = this.#random;
    const known = Object.hasOwn(this.#known, field) ? this.#known[field] : undefined;
    if (known && random.chance(0.9)) return known();
    if (schema.const !== undefined) return schema.const;
    if (schema.enum) return random.pick(schema.enum.map((one) => [one]))[0];
    const choices = schema.oneOf ?? schema.anyOf;
    if (choices) return this.#value(random.pick(choices), "");
    if (schema.type === "null") return null;
    if (schema.type === "boolean") return random.chance(0.3);
    if (schema.type === "integer" || schema.type === "number") return this.#number(schema);
    if (schema.type === "object") return this.#object(schema);
    if (schema.type === "array") {
      const length = (schema.minItems ?? 0) + random.between(0, 2);
      return Array.from({ length }, () => this.#value(schema.items as Schema, ""));
    }
    if (schema.pattern === undefined) return this.text(schema.maxLength);
    const pattern = new RegExp(schema.pattern, schema.pattern.includes("\\P") ? "u" : "");
    const candidates = [...names, random.hex(16), random.hex(64), "/", "2031-01-01T00:00:00Z"];
    return random.pick([...candidates.filter((one) => pattern.test(one)), this.text()].slice(0, 9));
  }

  #number({ minimum = -Infinity, maximum = Infinity }: Schema): number {
    const usual = [1, 2, 3, 1000, minimum, maximum].filter(Number.isFinite);
    const fits = (one: number) => one >= minimum && one <= maximum;
    if (this.#random.chance(0.03)) return this.#random.pick(oddNumbers);
    return this.#random.pick([...usual, ...oddNumbers.filter(Number.isSafeInteger)].filter(fits));
  }

  #object({ properties, required = [], propertyNames, additionalProperties }: Schema): object {
    if (!properties) {
      const entries = Array.from({ length: this.#random.between(1, 2) }, () => [
        this.#value(propertyNames as Schema, ""),
        this.#value(additionalProperties as Schema, ""),
      ]);
      return Object.fromEntries(entries) as object;
    }
    const share = Math.min(0.5, 2.5 / Object.keys(properties).length);
    const chosen = Object.entries(properties).filter(
      ([name]) => required.includes(name) || this.#random.chance(share),
    );
    return Object.fromEntries(
      chosen.map(([name, one]) => [name, this.#value(one as Schema, name)]),
    );
  }
}

/** Like JSON.stringify, but keeps the sign of zero. */
export function toJson(value: unknown): string {
  const mark = "the negative zero";
  const text = JSON.stringify(value, (_, one: unknown) => (Object.is(one, -0) ? mark : one));
  return text.replaceAll(`"${mark}"`, "-0");
}
