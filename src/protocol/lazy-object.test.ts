import { expect, test, vi } from "vitest";
import { z } from "zod";
import { lazyObject } from "./lazy-object.ts";

const shape = () => ({ id: z.string(), tries: z.int().default(1) });

test("the fields are built once, and not by wrapping or describing the schema", () => {
  const build = vi.fn<typeof shape>(shape);
  const schema = z.array(lazyObject(build).meta({ description: "A job." }).nullable());
  expect(build).not.toHaveBeenCalled();
  expect(schema.parse([{ id: "a" }, { id: "b" }, null])).toHaveLength(3);
  expect(build).toHaveBeenCalledOnce();
});

test("it parses and documents as zod's own schema does", () => {
  const [lazy, eager] = [lazyObject(shape), z.object(shape())];
  for (const value of [{ id: "a" }, { id: 1 }, { id: "a", other: 1 }, null]) {
    const [own, expected] = [lazy.safeParse(value), eager.safeParse(value)];
    expect([own.data, own.error?.issues]).toEqual([expected.data, expected.error?.issues]);
  }
  expect(z.toJSONSchema(lazy)).toEqual(z.toJSONSchema(eager));
});
