/** A gang whose members are on two machines, one of which is the master's. */
import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { mayNetwork, Network } from "../tools/hosts.ts";
import { invite, joinAsWorker, listenOn } from "./fleet.ts";
import { noWorkers } from "./network-tools.ts";

describe.skipIf(!mayNetwork)("a gang on two machines (needs root and namespaces)", () => {
  test("finds its members, and gives commands the address of rank 0", async () => {
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    await listenOn(a, noWorkers);
    a.start(["worker", "--cpus", "1"]);
    await joinAsWorker(b, [...(await invite(a)), "--cpus", "1"]);

    const program = a.startProgram(fileURLToPath(new URL("gang-program.ts", import.meta.url)));
    expect(await program.ended(240_000), program.stderr).toBe(0);
    expect(program.stdout.trimEnd().split("\n")).toEqual([
      `atlas at ${a.address}: hello from borealis`,
      `borealis at ${b.address}: hello from atlas`,
    ]);

    const script = "echo $(hostname) $LOCAL_RANK/$LOCAL_WORLD_SIZE $MASTER_ADDR $SKEIN_GANG_HOSTS";
    const { stdout } = await a.skein(["run", "-n", "--gang", "2", "--", "sh", "-c", script]);
    const [first, second] = stdout.includes("0 | atlas") ? [a, b] : [b, a];
    const rest = `0/1 ${first.address} ${first.address},${second.address}`;
    expect(stdout.trimEnd().split("\n").toSorted()).toEqual([
      `0 | ${first.name} ${rest}`,
      `1 | ${second.name} ${rest}`,
    ]);
  });
});
