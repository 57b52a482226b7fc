// What counts as a task's memory, for its limit and for its reported peak. Node cannot fork or map files, so these
// tasks use Python.

import { spawnSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { Trial } from "./slot-trial.fixture.ts";

const mib = 2 ** 20;
const hasPython = spawnSync("python3", ["--version"]).status === 0;
const command = { argv: ["sh", "-c", "{}"], env: {}, stdin: "none" } as const;
const limit = (limitMiB: number) => ({
  needs: { amounts: { memory: limitMiB * 1_000 }, required: {}, preferred: {} },
});
/** Fills 60 MiB, and then runs the Python statements. */
const python = (then: string) =>
  `python3 -c 'import mmap, os, time\ndata = bytearray(b"x") * (60 << 20)\n${then}'`;
const forks = "os.fork(); os.fork()";
const hog = python("time.sleep(600)");

describe.skipIf(process.platform !== "linux" || !hasPython)(
  "memory (needs Linux and Python)",
  () => {
    test("that forked processes share counts once", async () => {
      await using trial = new Trial({ command, job: limit(150) });
      const { reason, facts } = await trial.one(python(`${forks}; time.sleep(1.5)`));
      expect(reason).toBe("succeeded");
      expect(facts?.use?.peakBytes).toBeGreaterThan(60 * mib);
      expect(facts?.use?.peakBytes).toBeLessThan(110 * mib);
    });

    test("that forked processes write to counts for each", async () => {
      await using trial = new Trial({ command, job: limit(150) });
      const end = await trial.one(python(`${forks}; data[::4096] = bytes(15360); time.sleep(600)`));
      expect(end.reason).toBe("out_of_memory");
    });

    test("of a mapped file does not count, even after it is unmapped", async () => {
      await using trial = new Trial({ command, job: limit(150) });
      const file = join(trial.dataDir, "large");
      writeFileSync(file, Buffer.alloc(150 * mib));
      const map = `m = mmap.mmap(os.open("${file}", os.O_RDONLY), 0, prot=mmap.PROT_READ); m.find(b"y")`;
      const { reason, facts } = await trial.one(
        python(`${map}; time.sleep(1.5); m.close(); time.sleep(0.3)`),
      );
      expect(reason).toBe("succeeded");
      expect(facts?.use?.peakBytes).toBeLessThan(110 * mib);
    });

    test("in a shared mapping counts", async () => {
      await using trial = new Trial({ command, job: limit(100) });
      const end = await trial.one(
        python("m = mmap.mmap(-1, 60 << 20); m.write(data); time.sleep(600)"),
      );
      expect(end.reason).toBe("out_of_memory");
    });

    test.for([
      ["a descendant in another process group", `timeout 600 ${hog}; true`],
      ["a daemon that has lost its parent", `(setsid ${hog} &); sleep 600`],
    ] as const)("of %s counts", async ([, script]) => {
      await using trial = new Trial({ command, job: limit(40) });
      expect((await trial.one(script)).reason).toBe("out_of_memory");
    });

    test("of a daemon is in the peak of a task without a limit", async () => {
      await using trial = new Trial({ command });
      const daemon = python('open("full", "w"); time.sleep(600)');
      const script = `(setsid ${daemon} >/dev/null 2>&1 &); until [ -e full ]; do sleep 0.1; done; sleep 3`;
      expect((await trial.one(script)).facts?.use?.peakBytes).toBeGreaterThan(60 * mib);
    });
  },
);

test("the memory of a function's detached child counts", async () => {
  await using trial = new Trial({
    module: `import { spawn } from "node:child_process";
      const hog = "globalThis.kept = Buffer.alloc(200 << 20, 1); setTimeout(Date, 6e5)";
      export const t = task("t", () => new Promise((done) =>
        spawn(process.execPath, ["-e", hog], { detached: true }).on("exit", done)));`,
    job: limit(200),
  });
  expect((await trial.one()).reason).toBe("out_of_memory");
});

describe.skipIf(process.platform !== "linux")("a container that is full (needs Linux)", () => {
  const grow = "const held = Buffer.alloc(200 << 20, 1); setInterval(() => held.length, 1000)";
  const full = { limitBytes: 1_500 * mib, usedBytes: 200 * mib, leftBytes: 5 * mib, kills: 0 };
  const executor = { container: () => full };
  const message = expect.stringContaining("about to exceed its limit of 1500 MiB");

  test("ends a large command without a reservation, and spares a small one", async () => {
    await using trial = new Trial({ command, executor });
    const done = join(trial.dataDir, "done");
    trial.give(`until [ -e ${done} ]; do sleep 0.05; done`);
    trial.start();
    const end = await trial.one(`'${process.execPath}' -e '${grow}'`);
    expect(end).toMatchObject({ task: 1, reason: "out_of_memory", value: { message } });
    writeFileSync(done, "");
    await trial.until(() => trial.ends.length === 2);
    expect(trial.ends[1]).toMatchObject({ task: 0, reason: "succeeded" });
  });

  /** The kernel's count of kills rises when the file appears. */
  const killed = (usedMiB: number, flag: string) => () => ({
    ...full,
    usedBytes: usedMiB * mib,
    leftBytes: 1_000 * mib,
    kills: Number(existsSync(flag)),
  });

  test.each([
    { how: "kill -9 $$", usedMiB: 200, featureLevel: 12, reason: "out_of_memory" },
    { how: "exit 137", usedMiB: 900, featureLevel: 12, reason: "evicted" },
    { how: "kill -9 $$", usedMiB: 900, featureLevel: 11, reason: "out_of_memory" },
  ])("blames the kernel's victim only if little else was in use: %j", async (one) => {
    const job = { featureLevel: one.featureLevel };
    let container = killed(0, "");
    await using trial = new Trial({ command, job, executor: { container: () => container() } });
    const [flag, started] = [join(trial.dataDir, "killed"), join(trial.dataDir, "started")];
    container = killed(one.usedMiB, flag);
    trial.give(`touch ${started}; sleep 600`);
    await trial.until(() => existsSync(started));
    trial.start();
    expect(await trial.one(one.how)).toMatchObject({ reason: "exit" });
    expect(await trial.one(`touch ${flag}; ${one.how}`)).toMatchObject({
      reason: one.reason,
      value: { message: expect.stringContaining("the kernel killed it") },
    });
  });

  test("evicts the largest task without blame if others use much of it", async () => {
    const crowded = { ...full, limitBytes: 600 * mib, usedBytes: 400 * mib };
    const job = { featureLevel: 12 };
    await using trial = new Trial({ command, job, executor: { container: () => crowded } });
    trial.give("sleep 600");
    trial.start();
    expect(await trial.one(`'${process.execPath}' -e '${grow}'`)).toMatchObject({
      reason: "evicted",
    });
  });

  test("ends a large function", async () => {
    const module = `export const t = task("t", () => new Promise(() => { ${grow} }));`;
    await using trial = new Trial({ module, executor });
    expect(await trial.one()).toMatchObject({ reason: "out_of_memory", value: { message } });
  });
});
