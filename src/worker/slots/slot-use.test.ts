import { expect, test } from "vitest";
import { Trial } from "./slot-trial.fixture.ts";

const mib = 2 ** 20;
/** It counts CPU time, so a loaded machine changes nothing. */
const burn = `for (let from = process.cpuUsage(), d; (d = process.cpuUsage(from)).user + d.system < 3e5; );`;
const hold = `globalThis.b = Buffer.alloc(150 << 20, 1); ${burn}`;
const nap = "new Promise((done) => setTimeout(done, 150))";

test("a command's children count, and the next command inherits nothing", async () => {
  await using trial = new Trial({ command: { argv: ["sh", "-c", "{}"], env: {}, stdin: "none" } });
  const first = (await trial.one(`"${process.execPath}" -e '${hold}'; exit 1`)).facts?.use;
  expect(first?.cpuMs).toBeGreaterThan(280);
  expect(first?.peakBytes).toBeGreaterThan(150 * mib);
  const second = (await trial.one("sleep 0.3; echo > $SKEIN_OUT/file")).facts?.use;
  expect(second?.cpuMs).toBeLessThan(280);
  expect(second?.peakBytes ?? 0).toBeLessThan(50 * mib);
});

test("a function's threads and children count, and the next attempt inherits nothing", async () => {
  await using trial = new Trial({
    module: `import { execFileSync } from "node:child_process";
      import { Worker } from "node:worker_threads";
      export const t = task("t", (how) => how === "child" ? void execFileSync(process.execPath, ["-e", "${hold}"])
        : how ? new Promise((done) => new Worker("${hold}", { eval: true }).on("exit", done)) : ${nap});`,
  });
  for (const how of ["thread", "child"]) {
    const [busy, idle] = [await trial.one(how), await trial.one(null)].map(
      ({ facts }) => facts?.use,
    );
    expect(busy?.cpuMs).toBeGreaterThan(280);
    expect(idle?.cpuMs).toBeLessThan(280);
    expect(Number(busy?.peakBytes) - Number(idle?.peakBytes)).toBeGreaterThan(100 * mib);
  }
});

test("short attempts have no facts", async () => {
  await using trial = new Trial({ module: `export const t = task("t", (i) => i);` });
  trial.give(...Array<number>(100).fill(0));
  await trial.until(() => trial.ends.length === 100);
  expect(trial.ends.filter(({ micros, facts }) => micros < 1e5 && facts)).toEqual([]);
});

test("a slot's impossible figure is left out", async () => {
  await using trial = new Trial({
    module: `export const t = task("t", () => { process.cpuUsage = () => ({}); return ${nap}; });`,
  });
  expect((await trial.one()).facts).toEqual({ use: { peakBytes: expect.any(Number) } });
});

test.each([
  { module: `export const t = task("t", () => { ${hold} return new Promise(() => {}); });` },
  {
    command: {
      argv: [process.execPath, "-e", `${hold} setTimeout(Date, 6e5)`],
      env: {},
      stdin: "none" as const,
    },
  },
])("an attempt that is killed for its memory has a peak, and no CPU time (%#)", async (code) => {
  const needs = { amounts: { memory: 120_000 }, required: {}, preferred: {} };
  await using trial = new Trial({ ...code, job: { needs } });
  const use = (await trial.one()).facts?.use;
  expect(use?.peakBytes).toBeGreaterThan(120 * mib);
  expect(use).not.toHaveProperty("cpuMs");
});
