import { expect, test } from "vitest";
import { stepKey } from "./step-key.ts";

const source = { seed: "0123456789abcdef", task: 0 };

test("a key is a UUID that no version of Skein may change", () => {
  expect(stepKey(source, "charge")).toMatchInlineSnapshot(`"f2f8da5a-5c34-8c72-96b5-e0758fe1616c"`);
});

test("a key depends on the seed, the task, the name and that name's generation", () => {
  const renewed = { ...source, renewed: [["charge", 1]] } as const;
  const sources = [source, { ...source, seed: "f" }, { ...source, task: 1 }, renewed];
  const keys = [...sources.map((one) => stepKey(one, "charge")), stepKey(source, "ship")];
  expect(new Set(keys).size).toBe(5);
  expect(stepKey(renewed, "ship")).toBe(stepKey(source, "ship"));
});
