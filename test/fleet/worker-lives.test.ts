/** A worker on another machine dies, reboots, is cut off, or is cloned. */
import { cpSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { behindNat, changeAddress } from "../tools/wires.ts";
import { invite, joinAsWorker, listenOn } from "./fleet.ts";
import { expectTransfer, HeldTask, listenPatiently, noWorkers } from "./network-tools.ts";

describe.skipIf(!mayNetwork).concurrent("a worker elsewhere (needs root and namespaces)", () => {
  test("is replaced by its next life after a kill behind NAT, and after silent reboots", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const nat = await behindNat(network, b);
    await listenPatiently(a);
    const worker = await joinAsWorker(b, await invite(a));
    await expectTransfer(a);
    expect((await a.client().worker("borealis")).address).toContain(`${nat.router.address}:`);

    const kill = async () => {
      worker.signal("SIGKILL");
      await worker.ended();
    };
    const reboot = async (connect: () => void) => {
      await b.powerOff();
      await b.boot();
      connect();
    };
    // Nobody resets the old connection of a machine that returns under another address.
    const moved = () => changeAddress(b, "10.77.0.99");
    for (const die of [kill, () => reboot(() => nat.plug()), () => reboot(moved)]) {
      const task = await HeldTask.start(a);
      await die();
      await joinAsWorker(b, ["join"]);
      await task.started(2);
      expect(await task.finish()).toEqual(["borealis", "borealis"]);
    }
  });

  test("loses its task to another when its host is cut off, and its late next life changes nothing", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const c = await network.add("cygnus");
    await behindNat(network, b);
    await listenOn(a, noWorkers);
    const line = await invite(a);
    await joinAsWorker(b, line);
    const task = await HeldTask.start(a);
    await joinAsWorker(c, line);

    network.cut(b);
    await task.started(2);
    expect((await a.client().worker("borealis")).reason).toMatch(/^it was silent for \d\d s/);

    await b.powerOff();
    network.heal();
    await b.boot();
    await joinAsWorker(b, ["join"]);
    expect(await task.finish()).toEqual(["borealis", "cygnus"]);
  });

  test("keeps its id and its task when a copy of its machine starts, and the copy can join again", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const copy = await network.add("copy");
    await listenPatiently(a);
    const line = await invite(a);
    const original = await joinAsWorker(b, line);
    cpSync(join(b.dataDir, "joined"), join(copy.dataDir, "joined"));
    copy.sh("hostname borealis");
    const task = await HeldTask.start(a);

    const refused = await copy.skein(["join", "--log-format", "text"]);
    expect(refused.child.exitCode).toBe(5);
    expect(refused.stderr).toMatch(
      /"borealis" is in use at both 10\.77\.0\.2:\d+ and 10\.77\.0\.3:\d+/,
    );
    expect(refused.stderr).toMatch(/rejoin on the clone.*Do not run `skein leave`/);

    const second = await joinAsWorker(copy, [...line, "--id", "copy"]);
    expect(await task.finish()).toEqual(["borealis"]);

    await a.client().revokeTokens("copy");
    expect(await second.ended()).toBe(4);
    expect(original.child.exitCode).toBeNull();
  });
});
