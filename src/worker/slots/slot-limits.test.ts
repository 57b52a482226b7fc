import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { endReasons } from "../../protocol/model.ts";
import { Trial } from "./slot-trial.fixture.ts";

const timeouts = (more: { runMs?: number; silenceMs?: number }) => ({
  timeouts: { queuedMs: 0, runMs: 0, silenceMs: 0, ...more },
});
const memory = (mib: number) => ({
  needs: { amounts: { memory: mib * 1_000 }, required: {}, preferred: {} },
});

describe("timeouts", () => {
  test("a busy loop is killed when its run timeout and grace are over", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", () => { for (;;); });`,
      job: { ...timeouts({ runMs: 150 }), killGraceMs: 100 },
    });
    trial.give(1, 2);
    await trial.until(() => trial.exit !== undefined);
    expect(trial.events).toEqual(["run_timeout 0", "dropped 1", "exit"]);
    expect(trial.ends[0]?.value.message).toMatch(/run timeout of 150 ms/);
  });

  test("a cancelled task has killGraceMs to end, and is then killed", async () => {
    const clock = new HandClock();
    await using trial = new Trial({
      module: `export const t = task("t", async (file, ctx) => {
        ctx.progress(1);
        const { existsSync } = process.getBuiltinModule("node:fs");
        while (!existsSync(file)) await new Promise((done) => setTimeout(done, 5));
      });`,
      executor: { clock },
    });
    const cancelledFor = async (task: number, ms: number) => {
      trial.give(join(trial.dataDir, `end-${task}`));
      await trial.until(() => trial.progress.some((one) => one.task === task));
      trial.cancel(task, endReasons.cancelled.code, limits.killGraceMs);
      clock.pass(ms);
    };
    await cancelledFor(0, limits.killGraceMs - 1);
    writeFileSync(join(trial.dataDir, "end-0"), "");
    await trial.until(() => trial.ends.length === 1);
    await cancelledFor(1, limits.killGraceMs);
    await trial.until(() => trial.exit !== undefined);
    expect(trial.events.slice(1)).toEqual(["cancelled 1", "exit"]);
  });

  test("a task that heeds its signal ends in time, and the slot lives on", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", (i, { signal }) => i ?? new Promise((done) =>
        signal.addEventListener("abort", () => done("too late: " + signal.reason.name))));`,
      job: { ...timeouts({ runMs: 100 }), killGraceMs: 10_000 },
    });
    const [late, next] = await trial.run(null, 5);
    expect(late?.reason).toBe("run_timeout");
    expect(next).toMatchObject({ reason: "succeeded", value: 5 });
    expect(trial.exit).toBe(undefined);
  });

  test.each(["runMs", "silenceMs"])(
    "a task that returns after its %s without its signal succeeds, with a warning",
    async (limit) => {
      await using trial = new Trial({
        module: `export const t = task("t", (size) =>
        new Promise((done) => setTimeout(done, 400, "x".repeat(size))));`,
        job: { ...timeouts({ [limit]: 100 }), killGraceMs: 10_000 },
      });
      const ends = await trial.run(1, 1_000_000);
      expect(ends.map(({ reason, value }) => [reason, value.length])).toEqual([
        ["succeeded", 1],
        ["succeeded", 1_000_000],
      ]);
      expect(await trial.output(0, "stderr")).toContain("It had not read ctx.signal");
    },
  );

  test("loading and setup are not run time", async () => {
    await using trial = new Trial({
      module: `const wait = (ms) => new Promise((done) => setTimeout(done, ms));
        await wait(150);
        export const t = task("t", (_, { signal }) => wait(50), { setup: () => wait(150) });`,
      job: timeouts({ runMs: 120 }),
    });
    const end = await trial.one();
    expect(end.reason).toBe("succeeded");
    expect(end.micros).toBeLessThan(120_000);
  });

  test("each short task has the whole of its timeout", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", (_, { signal }) => new Promise((done) => setTimeout(done, 30)));`,
      job: timeouts({ runMs: 90 }),
    });
    const ends = await trial.run(...Array(12).keys());
    expect(ends.every((end) => end.reason === "succeeded")).toBe(true);
  });

  test("silence is ended, output and progress are not silence", async () => {
    await using trial = new Trial({
      module: `const wait = (ms) => new Promise((done) => setTimeout(done, ms));
        export const t = task("t", async (how, ctx) => {
          for (let i = 0; i < 12; i++) {
            await wait(50);
            if (ctx.signal.aborted) return;
            if (how === "print") console.log(i);
            if (how === "report") ctx.progress(i);
          } });`,
      job: { ...timeouts({ silenceMs: 250 }), killGraceMs: 5_000 },
    });
    const ends = await trial.run("print", "report", "nothing");
    expect(ends.map((end) => end.reason)).toEqual(["succeeded", "succeeded", "silence_timeout"]);
    expect(ends[2]?.value.message).toMatch(/250 ms/);
  });

  test("a synchronous task that prints is not silent", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", () => {
        for (let i = 0; i < 10; i++) {
          const until = performance.now() + 60;
          while (performance.now() < until);
          console.log(i);
        } });`,
      job: { ...timeouts({ silenceMs: 250 }), killGraceMs: 1 },
    });
    expect((await trial.one()).reason).toBe("succeeded");
  });
});

describe("an attempt that must run again", () => {
  test.each([endReasons.startsOver, endReasons.roundOver])(
    "ends with $name, even if it catches the abort and succeeds",
    async ({ code, name }) => {
      await using trial = new Trial({
        module: `export const t = task("t", (_, ctx) => new Promise((done) => {
          ctx.signal.onabort = () => done("fine");
          ctx.progress(1); }));`,
      });
      trial.give(null);
      await trial.until(() => trial.progress.length > 0);
      trial.cancel(0, code, 60_000);
      await trial.until(() => trial.ends.length > 0);
      expect(trial.events).toEqual([`${name} 0`]);
    },
  );
});

describe("memory", () => {
  test("a sleeping attempt is not silent, but its memory is still watched", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", async () => {
        await new Promise((done) => setTimeout(done, 300));
        globalThis.kept = Buffer.alloc(400 * 2 ** 20, 1);
        await new Promise(() => {}); });`,
      job: { ...memory(150), ...timeouts({ silenceMs: 100 }) },
    });
    await trial.until(() => trial.ready);
    trial.give(null);
    await trial.until(() => (trial.sleep(0, true), trial.ends.length > 0));
    expect(trial.ends[0]?.reason).toBe("out_of_memory");
  });

  test("a heap that outgrows the task's memory ends as out of memory", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", (i) => { if (i === 0) return 0;
        const all = []; for (;;) all.push({ i, list: new Array(100).fill(i) }); });`,
      job: memory(160),
    });
    trial.give(0, 1, 2);
    await trial.until(() => trial.exit !== undefined);
    expect(trial.events).toEqual(["succeeded 0", "out_of_memory 1", "dropped 2", "exit"]);
    expect(trial.ends[1]?.value.message).toMatch(/160 MiB/);
  });

  test("a function that asks for less than Node itself needs runs all the same", async () => {
    await using trial = new Trial({
      // The task outlasts two samples of its memory.
      module: `export const t = task("t", () => {
        globalThis.kept = Buffer.alloc(20 << 20, 1);
        return new Promise((done) => setTimeout(done, 1_200)); });`,
      job: memory(1),
    });
    expect((await trial.one()).reason).toBe("succeeded");
  });

  test("memory outside the heap counts as well", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", async () => {
        globalThis.all = Buffer.alloc(400 << 20, 1);
        await new Promise((done) => setTimeout(done, 10_000)); });`,
      job: memory(200),
    });
    const end = await trial.one();
    expect(end.reason).toBe("out_of_memory");
    expect(end.value.message).toMatch(/it used \d{3} MiB, more than its 200 MiB/);
  });

  test("what earlier tasks left behind fails nobody: their slot is replaced in time", async () => {
    await using trial = new Trial({
      module: `const kept = globalThis.kept = [];
        export const t = task("t", () => { kept.push(new Array(1e7).fill(0)); return kept.length; });`,
      job: memory(300),
    });
    let slots = 1;
    for (let left = 6; left > 0; left = 6 - trial.ends.length) {
      trial.give(...Array(left).fill(null));
      await trial.until(() => trial.ends.length === 6 || trial.exit !== undefined);
      // Those that were sent ahead came back.
      expect(trial.ends.length + trial.dropped.length).toBeGreaterThanOrEqual(6);
      if (trial.exit === undefined) break;
      trial.start();
      slots++;
    }
    expect(trial.ends.map((end) => end.reason)).toEqual(Array(6).fill("succeeded"));
    expect(slots).toBeGreaterThan(1);
  });

  test("memory of a command is that of all its processes", async () => {
    await using trial = new Trial({
      command: {
        argv: [
          "sh",
          "-c",
          `${process.execPath} -e 'a=Buffer.alloc(300<<20,1);setTimeout(()=>{},9e3)' ; true`,
        ],
        env: {},
        stdin: "none",
      },
      job: memory(200),
    });
    expect((await trial.one()).reason).toBe("out_of_memory");
    expect(trial.exit).toBe(undefined);
  });
});

describe("output", () => {
  test("what each of many short tasks prints is in its own log, exactly", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", async (i) => {
        if (i % 2) console.log("out", i);
        if (i % 5 === 0) { await null; console.error("err", i); }
        if (i % 7 === 0) process.stdout.write(Buffer.from("bytes " + i)); });`,
    });
    const inputs = [...Array(500).keys()];
    const ends = await trial.run(...inputs);
    for (const i of inputs) {
      const out = `${i % 2 ? `out ${i}\n` : ""}${i % 7 === 0 ? `bytes ${i}` : ""}`;
      const err = i % 5 === 0 ? `err ${i}\n` : "";
      expect(ends[i]?.logBytes).toBe(out.length + err.length);
      if (out !== "") expect(await trial.output(i)).toBe(out);
      if (err !== "") expect(await trial.output(i, "stderr")).toBe(err);
    }
  });

  test("ctx.log writes lines of JSON", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", (_, ctx) => {
        ctx.log.info("half way", { frame: 7 }); ctx.log.error("oh"); });`,
    });
    await trial.one();
    const line = JSON.parse(await trial.output(0)) as Record<string, unknown>;
    expect(line).toMatchObject({ level: "info", msg: "half way", frame: 7 });
    expect(JSON.parse(await trial.output(0, "stderr"))).toMatchObject({ level: "error" });
  });

  test("output of a child process and of the file descriptor itself is kept", async () => {
    await using trial = new Trial({
      module: `import { execSync } from "node:child_process"; import { writeSync } from "node:fs";
        export const t = task("t", () => {
          writeSync(1, "by itself\\n"); execSync("echo from a child", { stdio: "inherit" }); });`,
    });
    const end = await trial.one();
    expect(await trial.output(0)).toBe("by itself\nfrom a child\n");
    expect(end.logBytes).toBe(23);
  });

  test("a function opens its output by name, and writes more than a pipe holds at once", async () => {
    await using trial = new Trial({
      module: `import { writeFileSync, writeSync } from "node:fs";
        export const t = task("t", () => {
          writeFileSync("/dev/stdout", "by name\\n"); writeFileSync("/dev/stderr", "err");
          writeFileSync(1, "x".repeat(1e6)); });`,
    });
    expect(await trial.one()).toMatchObject({ reason: "succeeded", logBytes: 1_000_011 });
    expect(await trial.output(0, "stderr")).toBe("err");
  });

  test("what is printed before a crash is kept", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", () => { console.log("last words"); process.abort(); });`,
    });
    expect((await trial.one()).reason).toBe("crashed");
    expect(await trial.output(0)).toBe("last words\n");
  });

  test("an outcome does not overtake its output when the next task blocks the slot", async () => {
    await using trial = new Trial({
      module: `const text = Buffer.alloc(400_000, "x");
        export const t = task("t", (prints) => {
          if (prints) process.stdout.write(text);
          else Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50);
        });`,
    });
    const inputs = Array.from({ length: 20 }, (_, task) => task % 2 === 0);
    const sizes = (await trial.run(...inputs)).map(({ logBytes }) => logBytes);
    expect(sizes).toEqual(inputs.map((prints) => (prints ? 400_000 : 0)));
  });

  test("a log is cut at its limit, and says so", async () => {
    await using trial = new Trial({
      module: `export const t = task("t", () => {
        const line = "x".repeat(1 << 20); for (let i = 0; i < 70; i++) process.stdout.write(line); });`,
    });
    const end = await trial.one();
    expect(end.logBytes).toBe(64 << 20);
    expect((await trial.output(0)).length).toBe(64 << 20);
    expect(await trial.output(0, "stderr")).toMatch(/output truncated/);
  });
});
