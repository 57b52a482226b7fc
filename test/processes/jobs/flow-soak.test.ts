// A short round of `npm run soak:apps`, with all faults at once.
import { expect, test } from "vitest";
import { hasPostgres } from "../../tools/postgres.ts";
import { weed } from "../../tools/seaweed.ts";
import { soakFlows } from "./flow-rounds.ts";

test.skipIf(!hasPostgres() || !weed.path)(
  `no effect is missing or doubled after deploys, leader kills, retries and outages (needs PostgreSQL)${weed.whySkipped}`,
  async () => {
    const faults = { faults: 1, kinds: ["all at once"] };
    const options = { ...faults, outageMs: 4_000, crashes: false, rate: 5, seed: "1" };
    expect(await soakFlows({ ...options, print: () => {} })).toEqual([]);
  },
);
