import { expect, test } from "vitest";
import type { Client } from "../../client/index.ts";
import { checkAmountNames } from "./amount-names.ts";
import { needsOf } from "./job-options.ts";

const page = { items: [{ amounts: { cpu: 1_000, cores: 4_000 } }], total: 1, nextCursor: null };
// The check reads only the amounts.
const client = { workers: async () => page } as unknown as Client;

test.each([
  ["cpus", "Use cpu=2."],
  ["GPUs", "Use gpu=2."],
  ["mem", "Use memory=2."],
])("the amount %s is refused with the name that works", async (name, advice) => {
  const hint: unknown = expect.stringContaining(advice);
  await expect(checkAmountNames({ needs: { [name]: "2" } }, client)).rejects.toMatchObject({
    hint,
  });
});

test("such a name stays a custom amount if a worker offers it, or if the user says so", async () => {
  const needs = { cpu: "500m", cores: "2", "custom.gpus": "1", seat: "1" };
  await checkAmountNames({ needs }, client);
  expect(needsOf({ needs })).toEqual({ cpu: 0.5, custom: { cores: 2, gpus: 1, seat: 1 } });
});
