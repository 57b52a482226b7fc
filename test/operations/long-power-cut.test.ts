// The power fails under load. After the reboot, the same start command recovers all acknowledged work.

import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterEach, beforeEach, expect, test } from "vitest";
import { until } from "../processes/tools.ts";
import { LoopDisk, mayPlugIn } from "../tools/loop-disk.ts";
import { Machine, mayBoot } from "../tools/machine.ts";

const program = fileURLToPath(new URL("power-program.ts", import.meta.url));
/** The size of the output of `seq 1 4000`. */
const printedBytes = 18_893;

/** A folder outside the disk that loses power. */
let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), "skein-notes-"));
});
afterEach(() => rmSync(folder, { recursive: true }));

async function up(machine: Machine, data: string): Promise<void> {
  const said = machine.start(["up", "--data", data, "--workers", "1"]);
  const isUp = () => said.stdout.includes("First job") || said.stderr.includes("First job");
  await until(() => isUp() || said.child.exitCode !== null, 180_000).catch(() => {});
  // Include the output, so that a failure shows why the cluster did not start.
  expect([isUp(), said.stdout, said.stderr]).toEqual([true, expect.anything(), expect.anything()]);
}

test.skipIf(!mayBoot || !mayPlugIn)(
  "after a power cut under load every acknowledged job is there with its own results, and lost output is told (needs root, namespaces and loop devices)",
  async () => {
    await using disk = LoopDisk.make(256);
    const [data, notes] = [join(disk.path, "data"), join(folder, "notes")];
    const noted = () =>
      existsSync(notes) ? readFileSync(notes, "utf8").split("\n").length - 1 : 0;
    await using first = await Machine.boot();
    await up(first, data);
    const load = first.startProgram(program, "load", data, notes);
    await until(() => noted() > 300 || load.child.exitCode !== null, 180_000);
    const run = await first.skein("run", "--data", data, "--", "seq", "1", "4000");
    expect([load.stderr, run.stdout.length]).toEqual(["", printedBytes]);
    await first.powerOff();
    await disk.losePower();

    disk.mount();
    await using second = await Machine.boot();
    await up(second, data);
    const check = second.startProgram(program, "check", data, notes);
    expect([await check.ended(180_000), check.stderr]).toEqual([0, ""]);
    // Any other output would mean that a job is missing or has changed.
    expect(check.stdout).toMatch(/^\d{3,} jobs, all as they were\n$/);
    const status = async () => (await second.skein("status", "--data", data)).stdout;
    await expect.poll(status).toMatch(/^Healthy: 1 worker, 0 tasks running/);

    const at = ["--data", data];
    const list = await second.skein("job", "list", "--filter", "task:seq", "--json", ...at);
    const { items } = JSON.parse(list.stdout) as { items: readonly { id: string }[] };
    const logs = await second.skein("logs", items[0]?.id ?? "", ...at);
    const [, lost = "0"] = /(\d+) of the \d+ bytes of its output were lost/.exec(logs.stderr) ?? [];
    expect(logs.stdout.length + Number(lost)).toBe(printedBytes);
  },
);
