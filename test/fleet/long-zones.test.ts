// A zone loses its network. Workers time out after 6 s here instead of 15 s, and the partition guard lasts its real
// minute. src/core/workers/partition-guard.test.ts has all the real durations, on a virtual clock.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { eventually, invite, joinAsWorker } from "./fleet.ts";

const sentence =
  /3 of 4 workers stopped responding, all in zone b\. Their work will not be reassigned until [\d:]{8} UTC/;
const onAtlas = ["atlas", "atlas", "atlas"];
const onBorealis = ["borealis", "borealis", "borealis"];

/** Three workers in zone b run one task each. The tasks end only on atlas, in zone a. */
async function startZones(network: Network) {
  const [a, b] = [await network.add("atlas"), await network.add("borealis")];
  const master = a.start(["master", "--listen", "--json"], { SKEIN_LOST_AFTER_MS: "6000" });
  await master.says(/"ready":true/);
  const line = await invite(a);
  for (const id of ["b1", "b2", "b3"]) {
    const own = ["--id", id, "--data", join(b.home, id)];
    await joinAsWorker(b, [...line, ...own, "--cpus", "1", "--label", "zone=b"]);
  }
  a.start(["worker", "--cpus", "3", "--label", "zone=a"]);
  const client = a.client();
  const allActive = () =>
    eventually(async () => {
      const { items } = await client.workers();
      return items.filter(({ state, connected }) => connected && state === "active").length === 4;
    });
  await allActive();
  const ledger = join(a.home, "starts");
  const script = `hostname >> ${ledger}; [ $(hostname) = atlas ] || sleep 1000`;
  const map = ["map", "--detach", "--input", "1..3", "--prefer", "zone=b"];
  const job = (await a.skein([...map, "--", "sh", "-c", script])).stdout.trim();
  const starts = () => (existsSync(ledger) ? readFileSync(ledger, "utf8").trim().split("\n") : []);
  await expect.poll(starts).toEqual(onBorealis);
  return { a, b, master, client, job, starts, allActive };
}

test.skipIf(!mayNetwork)(
  "a zone that is cut off three times restarts nothing, and its work moves when it stays away (needs root and namespaces)",
  { timeout: 600_000 },
  async () => {
    await using network = await Network.make();
    const { a, b, master, client, job, starts, allActive } = await startZones(network);
    const engagements = () => master.stderr.split(sentence).length - 1;
    for (const round of [1, 2, 3]) {
      network.cut(b);
      await expect.poll(engagements).toBe(round);
      network.heal();
      await allActive();
      await expect.poll(async () => (await client.status()).verdict).toMatch(/^Healthy/);
    }
    expect(starts()).toEqual(onBorealis);

    network.cut(b);
    await expect.poll(engagements).toBe(4);
    for (const words of [["status"], ["why", `${job}/0`], ["events"]]) {
      expect((await a.skein(words)).stdout.replaceAll(/\s+/g, " ")).toMatch(sentence);
    }
    await eventually(async () => (await client.job(job)).state === "succeeded");
    expect(starts()).toEqual([...onBorealis, ...onAtlas]);
  },
);
