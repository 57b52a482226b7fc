// Short rounds of `npm run soak:apps`, with one fault at a time.
import { expect, test } from "vitest";
import { findEtcd } from "../../tools/find-etcd.ts";
import { hasPostgres } from "../../tools/postgres.ts";
import { weed } from "../../tools/seaweed.ts";
import { testSeed } from "../../tools/seed.ts";
import { soakFlows } from "./flow-rounds.ts";

const seed = String(testSeed);

test.skipIf(!hasPostgres() || !weed.path)(
  `no effect is missing or doubled after each kind of fault (needs PostgreSQL)${weed.whySkipped}`,
  async () => {
    const options = { faults: 8, outageMs: 4_000, crashes: false, rate: 5, seed };
    expect(await soakFlows({ ...options, print: () => {} })).toEqual([]);
  },
);

test.for([
  ["SQLite", false],
  ["etcd", true],
] as const)(
  "no effect is missing or doubled after rolling reboots past a trim on %s",
  async ([, etcd], { skip }) => {
    skip(etcd && !findEtcd(), "needs etcd");
    const options = { faults: 1, kinds: ["rolling reboot"], outageMs: 0, crashes: false, etcd };
    expect(await soakFlows({ ...options, rate: 3, seed, print: () => {} })).toEqual([]);
  },
);
