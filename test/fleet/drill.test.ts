/** An operator runs a drill on a machine that reaches the cluster only by TLS. */
import { expect, test } from "vitest";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { invite, listenOn } from "./fleet.ts";

test.skipIf(!mayNetwork)(
  "a drill from another host allows for the leader's wait (needs root and namespaces)",
  async () => {
    await using network = await Network.make();
    const [atlas, laptop] = [await network.add("atlas"), await network.add("laptop")];
    await listenOn(atlas, ["--workers", "0"], { SKEIN_LOST_AFTER_MS: "4000" });
    await laptop.skein(await invite(atlas, ["olga", "--role", "operator"]));
    const { stdout, stderr } = await laptop.skein(["drill", "--json"]);
    expect(stdout, stderr).not.toBe("");
    expect(JSON.parse(stdout)).toMatchObject({
      checks: [
        { name: "recovery", ms: expect.any(Number) as unknown, promisedMs: 5_000 },
        { name: "processes", kept: true },
        { name: "outcomes", kept: true },
      ],
    });
    const alone = await laptop.skein(["drill", "--leader"]);
    expect([alone.child.exitCode, alone.stderr]).toEqual([
      5,
      expect.stringContaining("no standby"),
    ]);
    expect((await atlas.skein(["worker", "list", "--json"])).stdout).not.toContain(":drill");
    expect((await atlas.skein(["token", "list", "--json"])).stdout).not.toContain(":drill");
  },
);
