// Runs the units that `skein systemd` prints. The test plays systemd: it starts `ExecStart` with nothing but the
// unit's environment, signals only the main process, and judges exit codes by the unit's rules.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { eventually, invite, joinAsWorker } from "./fleet.ts";

async function unitOn(host: Host, ...words: string[]) {
  const { stdout } = await host.skein(["systemd", ...words]);
  const values = (name: string) =>
    [...stdout.matchAll(new RegExp(`^${name}=(.*)`, "gm"))]
      .flatMap(([, value = ""]) => value.match(/"[^"]*"|\S+/g) ?? [])
      .map((word) => word.replaceAll('"', ""));
  const [program, ...args] = values("ExecStart");
  expect(program).toBe(process.execPath);
  const bare = [...host.machine.enter, "env", "-i", `HOME=${host.home}`, ...values("Environment")];
  const final = [0, ...values("RestartPreventExitStatus").map(Number)];
  return {
    start: () => new Said(args, {}, "ignore", bare, []),
    restarts: async (service: Said) => !final.includes((await service.ended(120_000)) ?? -1),
  };
}

describe.skipIf(!mayNetwork)("under systemd's rules (needs root and namespaces)", () => {
  let network: Network;
  let a: Host;
  let b: Host;
  let units: Record<"master" | "worker", Awaited<ReturnType<typeof unitOn>>>;
  let master: Said;
  let worker: Said;
  const run = (...words: string[]) => a.start(["run", "--no-stdin", ...words]);
  const listed = async () => (await a.client().workers()).items[0];
  const gated = (gate: string) => {
    const file = join(b.home, gate);
    // A redirected run prints the stdout of only one attempt.
    const script = `echo attempt $SKEIN_ATTEMPT >&2; until [ -e ${file} ]; do sleep 0.05; done`;
    return { task: run("--", "sh", "-c", script), open: () => writeFileSync(file, "") };
  };

  beforeAll(async () => {
    network = await Network.make();
    [a, b] = [await network.add("atlas"), await network.add("borealis")];
    units = { master: await unitOn(a, "master", "--listen"), worker: await unitOn(b, "join") };
    master = units.master.start();
    await master.says(/https:\/\/10\.77/);
    const typed = await joinAsWorker(b, await invite(a));
    typed.signal("SIGINT");
    await typed.ended();
  });
  afterAll(() => network[Symbol.asyncDispose]());

  test("a master restarts if its place is taken, and stays down after a stop", async () => {
    expect(await units.master.restarts(units.master.start())).toBe(true);
    master.signal("SIGTERM");
    expect(await master.ended()).toBe(0);
  });

  test("a worker that boots before its master waits for it", async () => {
    worker = units.worker.start();
    await worker.says(/worker started/);
    expect(worker.stderr).not.toContain("worker ready");
    master = units.master.start();
    await worker.says(/worker ready/);
    await worker.says(/worker \S+ joined/);
  });

  test("a worker outlives a task that runs out of memory", async () => {
    const hog = "globalThis.kept = Buffer.alloc(250e6, 1); setInterval(Date, 1000)";
    await run("--needs", "memory=100MiB", "--", process.execPath, "-e", hog).says(
      /more than its 100/,
      20000,
    );
    // This is what the kernel does at MemoryMax, here to the task's slot.
    await run("--", "sh", "-c", "kill -KILL $PPID").says(/SIGKILL/);
    expect(await run("--", "true").ended()).toBe(0);
  });

  test("a worker that is stopped lets its task finish", async () => {
    const { task, open } = gated("stop");
    await task.says(/attempt 1/);
    // The first request starts the client, which must not use up the time of the drain.
    await listed();
    worker.signal("SIGTERM");
    worker.signal("SIGCONT");
    await eventually(async () => (await listed())?.state === "draining");
    open();
    expect([await task.ended(), await worker.ended()]).toEqual([0, 0]);
  });

  test("a killed worker restarts, and runs its task again", async () => {
    worker = units.worker.start();
    const { task, open } = gated("kill");
    await task.says(/attempt 1/);
    worker.signal("SIGKILL");
    expect(await units.worker.restarts(worker)).toBe(true);
    worker = units.worker.start();
    await task.says(/^attempt 2/m);
    open();
    expect(await task.ended()).toBe(0);
  });

  test("a worker whose token has ended stays down, also at the next boot", async () => {
    await a.skein(["token", "revoke", "borealis"]);
    expect(await worker.ended()).toBe(4);
    expect(await units.worker.restarts(units.worker.start())).toBe(false);
  });
});
