// Machines that join as masters (M4). The cases share three hosts, and each builds on the one before it.

import { createHash, randomBytes } from "node:crypto";
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import type { Said } from "../faults/tools.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { etcdFilesOf } from "./etcd-members.ts";
import { eventually, invite } from "./fleet.ts";
import { ThreeServers } from "./three-servers.ts";

const mayRun = mayNetwork && findEtcd() !== undefined;
const outcomeOf = ({ child, stderr }: Said) => `${child.exitCode} ${stderr.replace(/\s+/g, " ")}`;

describe.skipIf(!mayRun)("masters that join (needs root and namespaces, and an etcd)", () => {
  let network: Network;
  let servers: ThreeServers;
  let atlas: Host, borealis: Host, cassini: Host;
  let line: string[];

  beforeAll(async () => {
    network = await Network.make();
    const env = { SKEIN_SNAPSHOT_BATCHES: "20" };
    servers = await ThreeServers.startFirst(network, { workers: 0, env });
    [atlas, borealis, cassini] = servers.hosts;
    line = await invite(atlas, ["--role", "master", "--uses", "2"]);
  });
  afterAll(() => network[Symbol.asyncDispose]());

  test("etcd refuses a client without a certificate", async () => {
    const url = readFileSync(join(atlas.dataDir, "journal"), "utf8").replace(/&cert.*/s, "");
    const words = ["journal", "move", url, "--data", join(cassini.home, "other")];
    expect(outcomeOf(await cassini.skein(words))).toContain("no etcd member is usable");
  });

  test("a living master's name and another cluster's directory are refused, and cost no use", async () => {
    expect(outcomeOf(await borealis.skein([...line, "--id", "m1"]))).toMatch(/^5 .*m1.*--id NAME/);
    const other = join(borealis.home, "other");
    mkdirSync(join(other, "masters", "m1"), { recursive: true });
    expect(outcomeOf(await borealis.skein([...line, "--data", other]))).toMatch(
      /^5 .*another cluster/,
    );
    expect(outcomeOf(await atlas.skein(line))).toMatch(/^5 .*Master m1 is running/);
    expect([other, borealis.dataDir].filter((dir) => existsSync(join(dir, "token")))).toEqual([]);
  });

  test("missing certificates are named, and the join is finished later with a full copy", async () => {
    const bytes = randomBytes(8 << 20);
    const hash = createHash("sha256").update(bytes).digest("hex");
    await atlas.client().putPayload(hash, bytes);
    await atlas
      .client()
      .submit({ spec: { task: "waits", code: { kind: "function", bundle: hash } }, inputs: [1] });
    const files = ["client.pem", "client.key"].map((name) => join(etcdFilesOf(borealis), name));
    for (const file of files) renameSync(file, `${file}.away`);
    const refused = await borealis.skein([...line, "--workers", "0"]);
    expect(outcomeOf(refused)).toMatch(/client\.pem, .*client\.key.*No new invitation/);
    for (const file of files) renameSync(`${file}.away`, file);
    // A try that was killed between two copies has a snapshot and no archive.
    const own = join(borealis.dataDir, "masters", "borealis");
    // The copy is retried, because the running master may prune a file meanwhile.
    const copy = `cp -r ${atlas.dataDir}/masters/m1/snapshots ${own}`;
    borealis.sh(`mkdir -p ${own}; until ${copy}; do sleep 0.1; done`);

    const again = borealis.start(["join", "--log-level", "info"], { SKEIN_SNAPSHOT_BATCHES: "20" });
    await again.says(/master borealis is a standby\. It has a full copy\./);
    expect(readdirSync(own, { recursive: true }).join()).toMatch(
      new RegExp(`payloads/(?!incoming)[^,]*${hash}`),
    );
    await again.says(/First job/);
    expect(again.stderr).toContain("copied from another master what=the archive");
    expect(again.stderr).not.toContain("worker borealis");
    expect(again.stderr + refused.stderr).not.toContain(atlas.ownToken());
  });

  test("with a third machine, any one may be lost", async () => {
    await servers.join(cassini, line);
    await expect
      .poll(async () => (await atlas.client().status({ strong: true })).survives)
      .toBe("Can lose 1 of 3 machines.");
  });

  test("the first machine finds the others after the journal was trimmed without it", async () => {
    const peers = join(atlas.dataDir, "masters", "m1", "peers");
    await eventually(async () => existsSync(peers));
    await atlas.powerOff();
    const client = servers.client(borealis);
    const journal = async () => (await client.status({ strong: true })).journal;
    const { index } = await journal();
    let paused = false;
    await eventually(async () => {
      for (let n = 0; n < 10; n++) await client.setQueue("filler", { paused: (paused = !paused) });
      return (await journal()).trimmed > index;
    });
    await servers.bringBack(atlas);
  });

  test("the same line and `skein master` both start the joined master again", async () => {
    for (const words of [line, ["master", "--log-format", "text"]]) {
      servers.running.get(cassini)?.signal("SIGTERM");
      await servers.running.get(cassini)?.ended();
      const said = cassini.start(words);
      servers.running.set(cassini, said);
      await said.says(/✔ master.*https:\/\/10\.77\.0\.3:7420/);
      await servers.whole();
    }
    expect(readdirSync(join(cassini.dataDir, "masters"))).toEqual(["cassini"]);
  });
});
