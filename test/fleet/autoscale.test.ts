/** `skein autoscale` with hosts that boot when its script asks for them, and join by its invitation. */
import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { until } from "../processes/tools.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { createToken, listenOn } from "./fleet.ts";
import { noWorkers } from "./network-tools.ts";

const env = {
  SKEIN_SCALING_TIMES:
    "scalingLookMs=200,poolWaitMs=200,poolGrowMs=200,poolIdleMs=3000,poolShrinkMs=200",
};

describe.skipIf(!mayNetwork)("a pool of hosts (needs root and namespaces)", () => {
  test("gets hosts for replicas, and moves a replica away before its host is deleted", async () => {
    await using network = await Network.make();
    const atlas = await network.add("atlas");
    await listenOn(atlas, noWorkers, env);
    // The scripts leave their orders in a folder, and this test plays the cloud.
    const orders = join(atlas.home, "orders");
    mkdirSync(orders);
    const order = `${orders}/$SKEIN_WORKER`;
    const scripts = [
      "--add",
      `echo "$SKEIN_JOIN" >${order}.new && mv ${order}.new ${order}`,
      "--remove",
      `rm -f ${order}`,
    ];
    const operator = await createToken(atlas, "scaler", ["--role", "operator"]);
    const terms = ["gpu", "--workers", "0..3", "--cpus", "1", "--amount", "gpu=2"];
    atlas.start(["autoscale", ...terms, ...scripts], { ...env, ...operator });
    const isOrdered = (name: string) => existsSync(join(orders, name));
    const boot = async (name: string, host: Host) => {
      await until(() => isOrdered(name));
      const line = { SKEIN_JOIN: readFileSync(join(orders, name), "utf8").trim() };
      const worker = host.start(
        ["join", "--id", name, "--pool", "gpu", "--cpus", "1", "--amount", "gpu=2"],
        line,
      );
      await worker.says(/worker \S+ joined/);
      return { worker, line };
    };
    const client = atlas.client();
    const prefix = `gpu-${(await client.whoami()).journalId.slice(0, 6)}`;
    const [one, two, three] = [`${prefix}-1`, `${prefix}-2`, `${prefix}-3`];
    const places = async () => {
      const { replicaList } = await client.service("web");
      return replicaList.map(({ worker, state }) => `${worker} ${state}`).toSorted();
    };

    const file = join(atlas.home, "web.mjs");
    writeFileSync(file, 'export const fetch = () => new Response("hi");');
    await atlas.skein([
      "serve",
      file,
      "--needs",
      "gpu=1",
      "--replicas",
      "3",
      "--drain",
      "1s",
      "--detach",
    ]);
    const why = async () => (await client.serviceWhy("web")).verdict;
    await expect
      .poll(why)
      .toMatch(/No worker has joined\. Pool gpu has requested \d machines? \(gpu-\w{6}-1/);
    const [b, c] = [await network.add("borealis"), await network.add("cygnus")];
    const first = await boot(one, b);
    const again = await c.skein(["join", "--pool", "gpu"], first.line);
    expect(again.stderr).toMatch(/invitation has no uses left/);
    const second = await boot(two, c);
    await expect.poll(places).toEqual([`${one} ready`, `${one} ready`, `${two} ready`]);

    // One replica remains on each host, and the two fit on one.
    await atlas.skein(["service", "set", "web", "--replicas", "2"]);
    expect(await second.worker.ended(240_000)).toBe(0);
    expect(await places()).toEqual([`${one} ready`, `${one} ready`]);
    await until(() => !isOrdered(two));

    await c.loseDisk();
    await c.boot();
    await atlas.skein(["service", "set", "web", "--replicas", "3", "--detach"]);
    await boot(two, c);
    await expect.poll(places).toEqual([`${one} ready`, `${one} ready`, `${two} ready`]);
    await atlas.skein(["service", "remove", "web"]);
    await expect.poll(async () => (await client.workers()).total).toBe(0);
    expect([one, two, three].filter(isOrdered)).toEqual([]);
  });
});
