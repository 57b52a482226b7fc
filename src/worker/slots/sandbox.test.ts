import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, describe, expect, test, vi } from "vitest";
import { type CommandCode, endReasons } from "../../protocol/model.ts";
import { evaluating, FakeStore, filesTrial } from "./files-trial.fixture.ts";
import { checkSandbox } from "./parent/sandbox.ts";
import { maySandbox } from "../../../test/tools/sandbox.ts";
import { Trial, type TrialOptions } from "./slot-trial.fixture.ts";

const folder = mkdtempSync(join(tmpdir(), "skein-sandbox-"));
afterAll(() => rmSync(folder, { recursive: true }));
afterEach(() => void vi.unstubAllEnvs());

const boxed = (options: TrialOptions, hidden: string[] = []) =>
  new Trial({ ...options, executor: { sandbox: { hidden } } });
const shell = (script: string): TrialOptions => ({
  command: { argv: ["sh", "-c", script], env: {}, stdin: "input" },
});
const running = (body: string): TrialOptions => ({
  module: `export const t = task("t", async (input) => { ${body} });`,
});
const small = { needs: { amounts: { memory: 150_000 }, required: {}, preferred: {} } };
const hog = "globalThis.kept = Buffer.alloc(250e6, 1); setInterval(() => {}, 1000);";

describe.skipIf(!maySandbox)("in a sandbox (needs bubblewrap)", () => {
  test("a function prints, and returns a large result", async () => {
    await using trial = boxed(running(`console.log(process.ppid); return "x".repeat(input);`));
    const end = await trial.one(2_000_000);
    expect([end.stored, end.value.length]).toEqual([true, 2_000_000]);
    expect(await trial.output(0)).toBe("1\n");
  });

  test("a command reads its input, prints, and leaves outputs", async () => {
    await using trial = boxed(shell("cat /dev/stdin > $SKEIN_OUT/copy; echo oh > /dev/stderr"));
    const { payloads } = await trial.one(7);
    expect(payloads.map((hash) => String(trial.payloads.get(hash)))).toEqual(["7\n"]);
    expect(await trial.output(0, "stderr")).toBe("oh\n");
  });

  test("a command has a short TMPDIR that it can write to", async () => {
    await using trial = boxed(
      shell('echo a > "$TMPDIR/a" && test ${#TMPDIR} -lt 50 && cat ../tmp/a'),
    );
    expect((await trial.one()).value.stdout).toBe("a\n");
  });

  test("a function reads and puts stored files, and cannot change its input", async () => {
    const store = new FakeStore();
    const executor = { sandbox: { hidden: [] } };
    await using trial = filesTrial(store, { ...evaluating(), executor });
    const code = `const copy = await ctx.put({ path: await file.path() });
      return [await copy.text(), await fs.promises.chmod(await file.path(), 0o644).catch((e) => e.code)]`;
    const { value } = await trial.one({ code, file: store.file("a", "text") });
    expect(value).toEqual(["text", "EROFS"]);
  });

  test("a command finds small files, large files and folders in its working folder", async () => {
    const store = new FakeStore();
    const executor = { sandbox: { hidden: [] } };
    await using trial = filesTrial(store, { ...shell("cat a set/b; wc -c < big"), executor });
    const set = store.folder("set", { path: "b", text: "b " });
    const input = [store.file("a", "a "), set, store.file("big", Buffer.alloc(17e6))];
    expect((await trial.one(input)).value.stdout).toBe("a b 17000000\n");
  });

  test("the files that tasks share are real files in the working folder, although they cannot be linked", async () => {
    const store = new FakeStore();
    const executor = { sandbox: { hidden: [] } };
    const sent = [store.folder("set", { path: "b" }), store.file("big", Buffer.alloc(17e6))];
    await using trial = filesTrial(store, { ...shell("find . -type f | sort"), executor });
    const files = sent.map((file) => ({ ...file, shared: true }));
    const code = { ...trial.job.code, files } as CommandCode;
    trial.job = { ...trial.job, id: "1".padStart(16, "0"), code };
    expect((await trial.one(null)).value.stdout).toBe("./big\n./set/b\n");
  });

  test("hidden paths cannot be read, even if they are named by a link or made late", async () => {
    const at = (name: string) => join(folder, name);
    mkdirSync(at("data dir"));
    symlinkSync(at("data dir"), at("link"));
    for (const name of ["data dir/token", "token", "open"]) writeFileSync(at(name), `${name}\n`);
    const script = `ls ../../../..; cd ${folder}; cat data*/token link/token token late open; true`;
    await using trial = boxed(shell(script), ["link", "token", "late"].map(at));
    writeFileSync(join(trial.dataDir, "spool.skein"), "");
    writeFileSync(at("late"), "late\n");
    trial.start();
    expect((await trial.one()).value.stdout).toBe("bundles\nenvironments\nmodules\nslots\nopen\n");
  });

  test("a command has no capabilities, and ignores no signal", async () => {
    await using trial = boxed(shell("grep -E 'SigIgn|CapEff' /proc/self/status"));
    expect((await trial.one()).value.stdout).toMatch(/^SigIgn:\t0+\nCapEff:\t0+\n$/);
  });

  test("a cancelled command gets its grace period", async () => {
    const script = "trap 'echo tidied; exit 1' TERM; echo set; while :; do sleep 0.02; done";
    await using trial = boxed(shell(script));
    trial.give(1);
    await trial.until(() => trial.executor.logs.isOpen({ job: trial.job.id, task: 0, attempt: 1 }));
    trial.cancel(0, endReasons.cancelled.code, 200_000);
    await trial.until(() => trial.ends.length === 1);
    expect([trial.ends[0]?.reason, await trial.output(0)]).toEqual(["cancelled", "set\ntidied\n"]);
  });

  test("a function that never yields times out", async () => {
    const timeouts = { queuedMs: 0, runMs: 100, silenceMs: 0 };
    await using trial = boxed({ ...running("for (;;);"), job: { timeouts } });
    expect((await trial.one()).reason).toBe("run_timeout");
  });

  test.each([
    ["function", running(`${hog} await new Promise(() => {});`)],
    ["command", shell(`'${process.execPath}' -e '${hog}'; true`)],
  ])("a %s that uses too much memory is ended", async (_, options) => {
    await using trial = boxed({ ...options, job: small });
    expect((await trial.one()).value.message).toContain("more than its 150 MiB");
  });

  test.each([
    ["process.exit(3)", "exited with code 3"],
    ["process.kill(process.pid, 'SIGKILL')", "was killed by SIGKILL (possibly by the kernel"],
    ["process.kill(process.pid, 'SIGHUP')", "was killed by SIGHUP"],
  ])("%s is reported with its cause", async (body, text) => {
    await using trial = boxed(running(`${body}; await new Promise(() => {});`));
    expect((await trial.one()).value.message).toContain(text);
  });

  test("a slot outlasts a SIGTERM to all of its processes", async () => {
    const body = `await new Promise((done) => {
      setTimeout(done, 200); process.kill(0, "SIGTERM"); });`;
    await using trial = boxed(running(body));
    expect([(await trial.one()).reason, trial.exit]).toEqual(["succeeded", undefined]);
  });
});

describe.skipIf(process.platform !== "linux")("a sandbox is refused (needs Linux)", () => {
  test("if bubblewrap is missing", () => {
    vi.stubEnv("PATH", join(folder, "empty"));
    expect(() => checkSandbox({ hidden: [] })).toThrow("bwrap is not on the PATH");
  });

  test("with bubblewrap's own words if the kernel forbids it", () => {
    const said = "bwrap: setting up uid map: Permission denied";
    writeFileSync(join(folder, "bwrap"), `#!/bin/sh\necho ${said} >&2; exit 1`, { mode: 0o755 });
    vi.stubEnv("PATH", folder);
    expect(() => checkSandbox({ hidden: [] })).toThrow(said);
  });

  test("if it would hide Skein itself", () => {
    expect(() => checkSandbox({ hidden: [import.meta.dirname] })).toThrow("is installed");
  });
});
