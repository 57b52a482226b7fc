/** A cluster works on networks as they are. */
import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { behindNat, changeAddress, delayWire, mayDelay, onlyIpv6 } from "../tools/wires.ts";
import { eventually, invite, joinAsWorker, listenOn } from "./fleet.ts";
import { doctor, expectTransfer, HeldTask, listenPatiently, noWorkers } from "./network-tools.ts";
import { forbidsSkips } from "../tools/skips.ts";

const faketime = spawnSync("faketime", ["now", "printenv", "LD_PRELOAD"], { encoding: "utf8" });
const mayFakeTime = faketime.status === 0 || forbidsSkips;

describe.skipIf(!mayNetwork)("two hosts (needs root and namespaces)", () => {
  test.concurrent("go on when a router forgets the connections of a worker and a waiting client", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const nat = await behindNat(network, b);
    await listenPatiently(a);
    const worker = await joinAsWorker(b, [...(await invite(a)), "--cpus", "2"]);
    await b.skein(await invite(a, ["ana"]));
    const task = await HeldTask.start(b);
    await expectTransfer(a, 1);

    nat.forget();
    await worker.says(/lost connection to a master/);
    await expectTransfer(a, 2);
    expect(await task.finish()).toEqual(["borealis"]);
  });

  test.concurrent("go on when the worker's address changes, and then the master's", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    await listenPatiently(a);
    const name = (address: string) => b.sh(`echo '${address} atlas.test' > ${b.home}/hosts`);
    name(a.address);
    b.sh(`mount --bind ${b.home}/hosts /etc/hosts`);
    await joinAsWorker(b, (await invite(a)).with(1, "atlas.test"));
    const task = await HeldTask.start(a);

    changeAddress(b, "10.77.0.22");
    const client = a.client();
    await eventually(async () => (await client.worker("borealis")).address.includes(".22:"));
    changeAddress(a, "10.77.0.11");
    name("10.77.0.11");
    expect(await task.finish()).toEqual(["borealis"]);
    await expectTransfer(a);
  });

  test.concurrent("work through a forwarded port, and --advertise mends the printed address", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const nat = await behindNat(network, a);
    nat.forward(17420, 7420);
    const outer = `${nat.router.address}:17420`;
    const up = await listenOn(a, noWorkers);
    const worker = await joinAsWorker(b, (await invite(a)).with(1, outer));
    await expectTransfer(a);
    expect(await doctor(b)).toMatchObject({
      masters: expect.stringMatching(/^ok/),
      addresses: expect.stringMatching(
        /^warn: https:..192.168.1.2:7420 is advertised.*--advertise/,
      ),
    });

    up.signal("SIGTERM");
    await up.ended();
    await listenOn(a, [...noWorkers, "--advertise", outer]);
    expect((await invite(a))[1]).toBe(outer);
    await expectTransfer(a, 2);
    expect((await doctor(b))["addresses"]).toMatch(/^ok/);
    expect(worker.child.exitCode).toBeNull();
  });

  test("work with IPv6 alone, and no token reaches a task", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    for (const host of [a, b]) onlyIpv6(host);
    await listenOn(a, noWorkers);
    const [, address, token] = await invite(a);
    expect(address).toContain("fd77::1");
    const passed = ["--pass-env", "SKEIN_JOIN", "--pass-env", "SHOWN"];
    const env = { SKEIN_JOIN: `${address} ${token}`, SHOWN: "yes" };
    await b.start(["join", ...passed], env).says(/worker \S+ joined/);
    await expectTransfer(a);
    const found = await doctor(b);
    for (const check of ["names", "masters", "large packets"]) expect(found[check]).toMatch(/^ok/);

    // A command's parent is a slot, whose environment is what a function sees.
    const script = "{ env; tr '\\0' '\\n' < /proc/$PPID/environ; } | grep -e ^SHOWN -e skn_";
    const { stdout } = await a.skein(["run", "--", "sh", "-c", script]);
    // The command has only its own task token (D12), for which the worker prints stars.
    expect(stdout.trimEnd().split("\n").sort()).toEqual([
      "SHOWN=yes",
      "SHOWN=yes",
      expect.stringMatching(/^SKEIN_TOKEN=skn_\*+(\.\d+){3}$/),
    ]);
  });

  test.skipIf(!mayDelay()).concurrent("work with a round trip of 400 ms (needs VDE)", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    delayWire(network, b, 200);
    await listenPatiently(a);
    await joinAsWorker(b, await invite(a));
    await expectTransfer(a);
    expect((await doctor(b))["large packets"]).toMatch(/^ok/);
  });

  test
    .skipIf(!mayFakeTime)
    .concurrent("work with clocks that are wrong by years (needs faketime)", async () => {
      await using network = await Network.make();
      const [a, b] = [await network.add("atlas"), await network.add("borealis")];
      await listenOn(a, noWorkers);
      const [ahead, behind] = [clockOffBy("+10y"), clockOffBy("-20y")];
      await b.start(await invite(a), ahead).says(/worker \S+ joined/);
      await expectTransfer(a);
      expect((await doctor(b, [], ahead))["own clock"]).toMatch(/^warn: 36\d\dd.* ahead of/);

      await b.skein(await invite(a, ["ana"]), behind);
      expect((await b.skein(["run", "--", "hostname"], behind)).stdout).toBe("borealis\n");
      expect((await doctor(b, [], behind))["own clock"]).toMatch(/^warn: 7\d{3}d.* behind/);
    });
});

function clockOffBy(offset: string): Record<string, string> {
  const preload = faketime.stdout.trim().replace("libfaketime.", "libfaketimeMT.");
  return { LD_PRELOAD: preload, FAKETIME: offset, FAKETIME_DONT_FAKE_MONOTONIC: "1" };
}
