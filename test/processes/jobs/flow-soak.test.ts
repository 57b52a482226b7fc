// A short round of `npm run soak:apps`, with all faults at once. A release also runs each of them alone.
import { expect, test } from "vitest";
import { findEtcd } from "../../tools/find-etcd.ts";
import { hasPostgres } from "../../tools/postgres.ts";
import { weed } from "../../tools/seaweed.ts";
import { soakFlows } from "./flow-rounds.ts";

/** The rounds of a release can take longer than the default five minutes. */
const timeout = 900_000;

test.skipIf(!hasPostgres() || !weed.path)(
  `no effect is missing or doubled after deploys, leader kills, retries and outages (needs PostgreSQL)${weed.whySkipped}`,
  { timeout },
  async () => {
    const faults = { faults: 8 };
    const options = { ...faults, outageMs: 4_000, crashes: false, rate: 5, seed: "1" };
    expect(await soakFlows({ ...options, print: () => {} })).toEqual([]);
  },
);

test.for([
  ["SQLite", false],
  ["etcd", true],
] as const)(
  "no effect is missing or doubled after rolling reboots past a trim on %s",
  { timeout },
  async ([, etcd], { skip }) => {
    skip(etcd && !findEtcd(), "needs etcd");
    const options = { faults: 1, kinds: ["rolling reboot"], outageMs: 0, crashes: false, etcd };
    expect(await soakFlows({ ...options, rate: 3, seed: "1", print: () => {} })).toEqual([]);
  },
);
