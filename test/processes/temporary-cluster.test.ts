/** A program without an address, in every way in which it can end. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { test } from "vitest";

const sdk = new URL("../../dist/sdk/index.js", import.meta.url).href;
const job = 'await skein.submit(task, null, { delay: "7d" });';
const schedule = 'await skein.schedule("nightly", { every: "1d" }, task, null);';
const stay = "setInterval(() => {}, 1000);";

async function run(body: string, options = "{ workers: 0, temporary: true }") {
  const TMPDIR = mkdtempSync(join(tmpdir(), "skein-temporary-"));
  const program = `import { connect, defineCommand } from "${sdk}";
    const skein = await connect(${options});
    const task = defineCommand({ name: "nothing", argv: ["true"] });
    ${body}`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", program], {
    env: { PATH: process.env["PATH"], HOME: TMPDIR, TMPDIR },
    stdio: ["ignore", "ignore", "pipe"],
    // A group of its own, which the program may signal.
    detached: true,
  });
  const atExit = once(child, "exit").then(() => readdirSync(TMPDIR));
  const [stderr, left] = await Promise.all([text(child.stderr), atExit]);
  rmSync(TMPDIR, { recursive: true, force: true });
  return { lines: stderr.split("\n").slice(0, -1), left, end: child.exitCode ?? child.signalCode };
}

test.concurrent.for([
  ["closes it", `${job} await skein.close();`, 0, "1 unfinished job is"],
  ["runs out of work", `${schedule}`, 0, "1 schedule is"],
  [
    "exits",
    `${job} ${job} ${schedule} process.exit(3);`,
    3,
    "2 unfinished jobs and 1 schedule are",
  ],
  ["is killed", `${job} process.kill(process.pid, "SIGKILL");`, "SIGKILL", "1 unfinished job is"],
  [
    "is stopped with its group",
    `${job} ${stay} process.kill(0);`,
    "SIGTERM",
    "1 unfinished job is",
  ],
] as const)(
  "a temporary cluster says what is lost when its program %s",
  async (row, { expect }) => {
    const [, body, end, lost] = row;
    const ran = await run(body);
    expect(ran.lines).toEqual([
      expect.stringContaining(`skein: The temporary cluster has stopped, and ${lost} lost.`),
    ]);
    expect(ran.end).toBe(end);
    // The line must come before the program's exit, after which a container would kill the cluster.
    if (typeof end === "number") expect(ran.left).toEqual([]);
  },
);

test.concurrent("it ends without a word if nothing is unfinished", async ({ expect }) => {
  const ran = await run("await (await skein.submit(task, null)).cancel();");
  expect(ran).toEqual({ lines: [], left: [], end: 0 });
});

test.concurrent("it refuses work for later, unless the call waits for it", async ({ expect }) => {
  const calls = [job, schedule, 'await skein.map(task, [1, 2], { delay: "7d" });'];
  const tries = calls.map((call) => `try { ${call} } catch (e) { console.error(e.message); }`);
  const ran = await run(`${tries.join("")} await skein.run(task, null, { delay: "10ms" });`, "{}");
  const lines = ["A delayed job", "The schedule", "A delayed job"].map((what) =>
    expect.stringContaining(`${what} would be lost when this program exits`),
  );
  expect(ran).toEqual({ lines, left: [], end: 0 });
});
