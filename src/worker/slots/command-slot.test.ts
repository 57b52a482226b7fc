import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { startFailure } from "./commands/command-start.ts";
import { isAlive, Trial, type TrialOptions } from "./slot-trial.fixture.ts";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { SkeinError } from "../../protocol/errors.ts";

const shell = (script: string, more: Partial<TrialOptions["command"] & object> = {}) => ({
  argv: ["sh", "-c", script],
  env: {},
  stdin: "none" as const,
  ...more,
});

/** The files that attempts left in the slot's folder. */
function folders(trial: Trial): string[] {
  const [slot = ""] = readdirSync(join(trial.dataDir, "slots"));
  return readdirSync(join(trial.dataDir, "slots", slot)).filter((name) =>
    /^(a|output-)/.test(name),
  );
}

const sayReady = `echo "skein_status: $$"`;

/** Waits for `sayReady` and returns the shell's pid. An attempt counts as started before its shell has run. */
async function untilReady(trial: Trial): Promise<number> {
  await trial.until(() => trial.started.includes(0) && trial.progress.length > 0);
  return Number(trial.progress[0]?.message);
}

describe("a command", () => {
  test("succeeds with exit code 0 and the tail of its output", async () => {
    await using trial = new Trial({ command: shell("seq 1 2000; echo done") });
    const { reason, value, logBytes } = await trial.one();
    expect(reason).toBe("succeeded");
    expect(value).toMatchObject({ exitCode: 0, outputs: {} });
    expect(value.stdout).toMatch(/1999\n2000\ndone\n$/);
    expect(value.stdout.length).toBe(4_096);
    expect(logBytes).toBe(8_893 + 5);
    expect((await trial.output(0)).startsWith("1\n2\n3\n")).toBe(true);
  });

  test("reports the size of a complete stdout that fills the result's tail", async () => {
    await using trial = new Trial({ command: shell("printf %4094s x") });
    expect((await trial.one()).value).toMatchObject({ stdoutBytes: 4_094 });
  });

  test("fails with its exit code and its last output", async () => {
    await using trial = new Trial({ command: shell("echo out; echo err >&2; exit 3") });
    const { reason, value } = await trial.one();
    expect(reason).toBe("exit");
    expect(value).toMatchObject({ message: "exit code 3", exitCode: 3 });
    expect(value.tail).toContain("out\n");
    expect(value.tail).toContain("err\n");
  });

  test("that dies of a signal names it", async () => {
    await using trial = new Trial({ command: shell("kill -9 $$") });
    expect(await trial.one()).toMatchObject({ reason: "exit", value: { signal: "SIGKILL" } });
  });

  test("that is not there is a load error with a clear text", async () => {
    await using trial = new Trial({ command: { argv: ["no-such-tool"], env: {}, stdin: "none" } });
    const { reason, value } = await trial.one();
    expect(reason).toBe("load_error");
    expect(value.message).toMatch(/"no-such-tool" could not be started: program not found/);
    expect(value.exitCode).toBe(127);
    await trial.until(() => folders(trial).length === 0);
  });

  test("whose interpreter is missing is told why, however it names the script", async () => {
    const cwd = mkdtempSync(join(tmpdir(), "skein-scripts-"));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    const env = { PATH: `/none:${cwd}` };
    await using trial = new Trial({ command: { argv: ["job"], env, stdin: "none", cwd } });
    const write = (text: string) => writeFileSync(join(cwd, "job"), text, { mode: 0o755 });
    write("#!/usr/bin/env sh\r\ntrue\r\n");
    await trial.one();
    expect(await trial.output(0, "stderr")).toContain("Windows line endings");
    write("#!/none/python\n");
    expect((await trial.one()).value.message).toMatch(/interpreter.*\/none\/python/);
    write("#!/bin/sh\r\ntrue\r\n");
    expect((await trial.one()).value.message).toContain("Windows line endings");
    const missing = Object.assign(new Error(), { code: "ENOENT" });
    for (const program of ["./job", join(cwd, "job")])
      expect(startFailure(program, missing, cwd).message).toContain("Windows line endings");
  });

  test("gets a thread per reserved CPU, unless its worker or its job sets a limit", async () => {
    onTestFinished(() => void vi.unstubAllEnvs());
    const limitsWith = async (cpu: number, env = {}) => {
      const command = shell("echo $SKEIN_CPUS $OMP_NUM_THREADS $MKL_NUM_THREADS", { env });
      const needs = { amounts: { cpu }, required: {}, preferred: {} };
      await using trial = new Trial({ command, job: { needs } });
      return (await trial.one()).value.stdout;
    };
    vi.stubEnv("OMP_NUM_THREADS", undefined).stubEnv("MKL_NUM_THREADS", undefined);
    expect(await limitsWith(2_500)).toBe("2 2\n");
    vi.stubEnv("OMP_NUM_THREADS", "3").stubEnv("MKL_NUM_THREADS", "4");
    expect(await limitsWith(100)).toBe("1 3 4\n");
    expect(await limitsWith(100, { OMP_NUM_THREADS: "5" })).toBe("1 5 4\n");
  });

  test("that cannot be executed, or is looked for in its own empty folder, is told so", async () => {
    const one = async (program: string, more: object = {}) => {
      const command = { argv: [program], env: {}, stdin: "none", ...more } as const;
      await using trial = new Trial({ command });
      const { value } = await trial.one();
      return [value.exitCode, value.message.replace(/^.* started: /, "")];
    };
    expect(await one("/etc/passwd")).toEqual([126, expect.stringMatching(/chmod \+x/)]);
    expect(await one("/none/x")).toEqual([127, expect.stringMatching(/no such file on this/)]);
    const [code, text] = await one("./nightly.sh");
    expect([code, text]).toEqual([127, expect.stringMatching(/its own empty directory/)]);
    expect(text).not.toContain("PATH");
    expect(await one("./none.sh", { cwd: "/etc" })).toEqual([
      127,
      expect.stringMatching(/in \/etc/),
    ]);
    expect(await one("hosts", { cwd: "/etc" })).toEqual([
      127,
      expect.stringMatching(/Write \.\/hosts$/),
    ]);
    expect(await one("pwd", { cwd: "/none" })).toEqual([
      126,
      expect.stringMatching(/directory \/none does not exist/),
    ]);
  });

  test("starts in the folder that its job names", async () => {
    const command = { argv: ["pwd"], env: {}, stdin: "none", cwd: "/etc" } as const;
    await using trial = new Trial({ command });
    expect((await trial.one()).value.stdout).toBe("/etc\n");
  });

  test("finds its input in its arguments, on stdin and in a file", async () => {
    await using trial = new Trial({
      command: {
        argv: ["sh", "-c", 'echo "$1|$2"; cat; cat "$SKEIN_INPUT"', "sh", "{}", "a{}b{}"],
        env: {},
        stdin: "input",
      },
    });
    const [object, text] = await trial.run({ n: 1 }, 'it\'s $& "x"');
    expect(object?.value.stdout).toBe('{"n":1}|a{"n":1}b{"n":1}\n{"n":1}\n{"n":1}\n');
    const json = JSON.stringify('it\'s $& "x"');
    expect(text?.value.stdout).toBe(`it's $& "x"|ait's $& "x"bit's $& "x"\n${json}\n${json}\n`);
  });

  test("whose input is too long for an argument is told where else it is", async () => {
    await using trial = new Trial({ command: { argv: ["echo", "{}"], env: {}, stdin: "none" } });
    const end = await trial.one("x".repeat(200_000));
    expect(end.reason).toBe("bad_input");
    expect(end.value.message).toMatch(/SKEIN_INPUT or stdin/);
  });

  test("has a clean environment, its own variables, and SKEIN_*", async () => {
    process.env.SECRET_OF_THE_WORKER = "1";
    await using trial = new Trial({ command: shell("env | sort", { env: { MINE: "yes" } }) });
    delete process.env.SECRET_OF_THE_WORKER;
    const { value } = await trial.one();
    const lines: string[] = value.stdout.trim().split("\n");
    const env = new Map(lines.map((line) => [line.split("=")[0] ?? "", line]));
    expect(env.get("MINE")).toBe("MINE=yes");
    expect(env.get("SKEIN_JOB")).toBe("SKEIN_JOB=0123456789abcdef");
    expect(env.get("SKEIN_TASK")).toBe("SKEIN_TASK=0");
    expect(env.get("SKEIN_ATTEMPT")).toBe("SKEIN_ATTEMPT=1");
    expect(env.get("SKEIN_FENCE")).toBe("SKEIN_FENCE=77");
    expect(env.has("SECRET_OF_THE_WORKER")).toBe(false);
    expect(env.get("PYTHONUNBUFFERED")).toBe("PYTHONUNBUFFERED=1");
    expect(env.has("NODE_OPTIONS")).toBe(false);
  });

  test("has a TMPDIR on the worker's disk whose path is short enough for sockets", async () => {
    let short = "";
    {
      await using trial = new Trial({ command: shell("echo $TMPDIR; cd $TMPDIR; pwd -P") });
      const [path = "", real] = (await trial.one()).value.stdout.split("\n");
      // Python adds 32 bytes to it, and Chromium 45.
      expect(path.length).toBeLessThan(50);
      expect(real).toContain(trial.dataDir);
      short = path.split("/", 3).join("/");
    }
    await expect.poll(() => existsSync(short)).toBe(false);
  });

  test("runs in a fresh folder that is gone afterwards", async () => {
    await using trial = new Trial({ command: shell("ls -A; touch here; pwd") });
    const ends = await trial.run(1, 2);
    for (const { value } of ends) expect(value.stdout).toMatch(/^\/.*\/work\n$/);
    await trial.until(() => folders(trial).length === 0);
  });

  test("finds nothing of the commands before it, whatever they did to their folders", async () => {
    const survey = `cd ..; find . -printf '%p %y %m\\n' | sort; cat input.json; cd work`;
    await using trial = new Trial({
      command: shell("", { argv: ["sh", "-c", `${survey}; eval "$1"`, "sh", "{}"] }),
    });
    const kept = join(trial.dataDir, "kept");
    const scripts = [
      "mkdir -p a/b; touch a/b/c $TMPDIR/d ../e",
      "touch $(seq 100)",
      "chmod 700 . $TMPDIR",
      "rmdir ../tmp",
      `mkdir ${kept}; ln $SKEIN_INPUT ${kept}/input; ln -s ${kept} link`,
      `rmdir ../tmp; ln -s ${kept} ../tmp`,
      "true",
    ];
    const ends = await trial.run(...scripts);
    const [listing] = (ends[0]?.value.stdout ?? "").split('"');
    expect(listing).toContain("./work d");
    expect(ends.map(({ value }) => value.stdout)).toEqual(
      scripts.map((script) => `${listing}${JSON.stringify(script)}\n`),
    );
    expect(JSON.parse(readFileSync(join(kept, "input"), "utf8"))).toBe(scripts[4]);
  });

  test("that replaces its folder with a link loses nothing behind that link", async () => {
    const script = `own=$(dirname "$PWD"); mv "$own" "$1"; ln -s "$1" "$own"`;
    await using trial = new Trial({
      command: shell("", { argv: ["sh", "-c", script, "sh", "{}"] }),
    });
    const moved = join(trial.dataDir, "moved");
    await trial.one(moved);
    await trial.until(() => folders(trial).length === 0);
    expect(readdirSync(moved)).toEqual(["input.json", "out", "tmp", "work"]);
  });

  test("among many short ones has exactly its own output", async () => {
    await using trial = new Trial({
      command: shell("cat; echo $SKEIN_TASK >&2", { stdin: "input" }),
    });
    const tasks = Array.from({ length: 20 }, (_, task) => task);
    const ends = await trial.run(...tasks);
    for (const task of tasks) {
      const line = `${task}\n`;
      expect(ends[task]).toMatchObject({ value: { stdout: line }, logBytes: 2 * line.length });
      expect(await trial.output(task, "stderr")).toBe(line);
    }
    await trial.until(() => folders(trial).length === 0);
  });

  test("leaves files as named outputs", async () => {
    await using trial = new Trial({
      command: shell(`mkdir "$SKEIN_OUT/frames"; printf abc > "$SKEIN_OUT/frames/1.txt"
        printf de > "$SKEIN_OUT/top.bin"; ln -s /etc/passwd "$SKEIN_OUT/link"`),
    });
    const { reason, value, payloads } = await trial.one();
    expect(reason).toBe("succeeded");
    expect(Object.keys(value.outputs)).toEqual(["frames/1.txt", "top.bin"]);
    expect(payloads).toEqual([value.outputs["frames/1.txt"].hash, value.outputs["top.bin"].hash]);
    const { hash, size, encoding } = value.outputs["frames/1.txt"];
    expect({ size, encoding }).toEqual({ size: 3, encoding: "bytes" });
    expect(trial.payloads.get(hash)?.toString()).toBe("abc");
    await trial.until(() => folders(trial).length === 0);
  });

  test("of which one output cannot be stored names none: those that were are given up", async () => {
    const kept = new Set<string>();
    await using trial = new Trial({
      command: shell(`printf good > "$SKEIN_OUT/a"; printf large > "$SKEIN_OUT/b"`),
      executor: {
        storeResult: async (source) => {
          const text = "file" in source ? readFileSync(source.file, "utf8") : "";
          if (text === "large") throw new SkeinError("too_large", "It is too large");
          kept.add(text);
          return { hash: text, size: text.length };
        },
        forgetResults: (hashes) => {
          for (const hash of hashes) kept.delete(hash);
        },
      },
    });
    const { reason, payloads } = await trial.one();
    expect({ reason, payloads }).toEqual({ reason: "result_too_large", payloads: [] });
    expect([...kept]).toEqual([]);
  });

  test("that leaves very many files has a stored result", async () => {
    await using trial = new Trial({
      command: shell(`cd "$SKEIN_OUT"; for i in $(seq 300); do echo $i > f$i; done`),
    });
    const end = await trial.one();
    expect(end.stored).toBe(true);
    expect(Object.keys(end.value.outputs).length).toBe(300);
  });

  test("reports progress by lines on stdout, which stay in its log", async () => {
    await using trial = new Trial({
      command: shell(`dir=$(tr -d '"' < "$SKEIN_INPUT")
        seen() { until [ -e "$dir/seen-$1" ]; do sleep 0.02; done; }
        echo "skein_progress: 40"; seen 1; echo "openjd_progress: 60.5%"; seen 2
        echo "openjd_status: saving"; seen 3; sleep 0.1; echo not skein_progress: 99`),
    });
    const end = trial.one(trial.dataDir);
    // The slot merges reports that it reads together, so the command waits until each has arrived.
    for (const count of [1, 2, 3]) {
      await trial.until(() => trial.progress.length >= count);
      writeFileSync(join(trial.dataDir, `seen-${count}`), "");
    }
    await end;
    expect(trial.progress).toEqual([
      { task: 0, percent: 40, message: undefined },
      { task: 0, percent: 60.5, message: undefined },
      { task: 0, percent: 60.5, message: "saving" },
    ]);
    expect(await trial.output(0)).toMatch(/^skein_progress: 40\nopenjd_progress/);
  });

  test("opens its output and its input by name, as behind a pipe in a shell", async () => {
    await using trial = new Trial({
      command: shell(
        `echo out > /dev/stdout; echo err > /dev/stderr; seq 3 | tee /dev/stderr | wc -l
        cat /dev/stdin; ${process.execPath} -e 'fs.appendFileSync("/dev/stdout", "node")'`,
        { stdin: "input" },
      ),
    });
    const ends = await trial.run({ n: 1 }, { n: 2 });
    expect(ends.map(({ value }) => value.stdout)).toEqual([
      'out\n3\n{"n":1}\nnode',
      'out\n3\n{"n":2}\nnode',
    ]);
    expect(await trial.output(0, "stderr")).toBe("err\n1\n2\n3\n");
  });

  test("prints as fast as it can without loss", async () => {
    await using trial = new Trial({ command: shell("head -c 30000000 /dev/zero | tr '\\0' x") });
    const end = await trial.one();
    expect(end.logBytes).toBe(30_000_000);
    expect((await trial.output(0)).length).toBe(30_000_000);
  });
});

describe("the end of a command", () => {
  test("no process of it outlives it, daemons included", async () => {
    await using trial = new Trial({
      command: shell(`sleep 1000 & echo $!
        setsid sleep 1000 < /dev/null > /dev/null 2>&1 & echo $!
        (setsid sleep 1000 & echo $!); exit 3`),
    });
    expect((await trial.one()).value).toMatchObject({ exitCode: 3 });
    const pids = (await trial.output(0)).trim().split("\n").map(Number);
    expect(pids.length).toBe(3);
    await trial.until(() => !pids.some(isAlive));
    expect(trial.exit).toBe(undefined);
  });

  test("nor does a daemon of a command that exits immediately", async () => {
    await using trial = new Trial({ command: shell("setsid sleep 60 > /dev/null 2>&1 & echo $!") });
    const pids = (await trial.run(1, 2, 3)).map(({ value }) => Number(value.stdout));
    expect(Math.min(...pids)).toBeGreaterThan(1);
    await trial.until(() => !pids.some(isAlive));
  });

  test("nor does a daemon that has no environment any more, as redis and nginx", async () => {
    await using trial = new Trial({
      command: shell(`env -i setsid sh -c 'echo $$; : > up; exec sleep 1000 > /dev/null 2>&1' &
        until [ -e up ]; do sleep 0.02; done`),
    });
    const { value } = await trial.one();
    const pid = Number(value.stdout);
    expect(pid).toBeGreaterThan(1);
    await trial.until(() => !isAlive(pid));
    expect(trial.exit).toBe(undefined);
  });

  test("the filters of a process substitution finish its files and its stdout", async () => {
    const late = "while kill -0 $$ 2> /dev/null; do sleep 0.01; done; sleep 0.05; cat";
    const script = `echo file > >(${late} > "$SKEIN_OUT/a"); echo line > >(${late})`;
    await using trial = new Trial({ command: shell("", { argv: ["bash", "-c", script] }) });
    const { value } = await trial.one();
    expect(value).toMatchObject({ stdout: "line\n", outputs: { a: { size: 5 } } });
    expect(await trial.output(0, "stderr")).toBe("");
  });

  test.each([
    'nohup sh -c "$WORK" > /dev/null 2>&1 &',
    'setsid sh -c "$WORK" &',
    'setsid sh -c "$WORK" > "$SKEIN_OUT/log" 2>&1 &',
  ])("the background work of `%s` is waited for, with a notice", async (line) => {
    const WORK = `dir=$(tr -d '"' < "$SKEIN_INPUT")
      until [ -e "$dir/go" ]; do sleep 0.05; done; echo done > "$SKEIN_OUT/a"`;
    await using trial = new Trial({ command: shell(line, { env: { WORK } }) });
    const end = trial.one(trial.dataDir);
    await trial.until(() => trial.progress.length > 0);
    writeFileSync(join(trial.dataDir, "go"), "");
    expect((await end).value).toMatchObject({ outputs: { a: { size: 5 } } });
    expect(await trial.output(0, "stderr")).toMatch(/Waiting up to .* left running: .*sh/);
  });

  test("a cancel is SIGTERM to all of its processes, so that it can tidy up", async () => {
    await using trial = new Trial({
      command: shell(`trap 'echo tidied; exit 0' TERM; ${sayReady}; while :; do sleep 0.02; done`),
    });
    trial.give(1, 2);
    const pid = await untilReady(trial);
    trial.cancel(0, 32, 10_000);
    trial.cancel(1, 32, 10_000);
    await trial.until(() => trial.ends.length === 2);
    expect(await trial.output(0)).toBe(`skein_status: ${pid}\ntidied\n`);
    expect(trial.events).toContain("cancelled 0");
    expect(trial.exit).toBe(undefined);
  });

  test.each(["sh", "timeout 1000 sh"])("a script under a shell and %s can tidy up", async (run) => {
    const tidy = `trap '' TERM; sleep 0.2; echo tidied; exit`;
    const script = `trap "${tidy}" TERM; ${sayReady}; while :; do sleep 0.02; done`;
    await using trial = new Trial({
      command: shell(`${run} -c "$SCRIPT"; echo after`, { env: { SCRIPT: script } }),
    });
    trial.give(1);
    await untilReady(trial);
    trial.cancel(0, 32, 60_000);
    await trial.until(() => trial.ends.length === 1);
    expect(await trial.output(0)).toMatch(/tidied\n$/);
  });

  test("one that ignores SIGTERM past its run timeout is killed, its slot lives on", async () => {
    const clock = new HandClock();
    await using trial = new Trial({
      command: shell(`trap '' TERM; ${sayReady}; while :; do sleep 0.02; done`),
      job: { timeouts: { queuedMs: 0, runMs: 150, silenceMs: 0 }, killGraceMs: 100 },
      executor: { clock },
    });
    const ending = trial.one();
    const pid = await untilReady(trial);
    clock.pass(150);
    const end = await ending;
    expect(end.reason).toBe("run_timeout");
    expect(end.value).toMatchObject({ signal: "SIGKILL" });
    expect(end.value.message).toMatch(/150 ms/);
    expect(isAlive(pid)).toBe(false);
    expect(trial.exit).toBe(undefined);
  });

  test("the outputs of one that succeeds after its run timeout do not stay on the disk", async () => {
    await using trial = new Trial({
      command: shell(
        `echo late > "$SKEIN_OUT/late"; trap 'exit 0' TERM; while :; do sleep 0.02; done`,
      ),
      job: { timeouts: { queuedMs: 0, runMs: 150, silenceMs: 0 }, killGraceMs: 60_000 },
    });
    expect((await trial.one()).reason).toBe("run_timeout");
    await trial.until(() => folders(trial).length === 0);
    expect(trial.exit).toBe(undefined);
  });

  test("a slot stopped by force takes its command with it", async () => {
    await using trial = new Trial({ command: shell(`${sayReady}; sleep 1000`) });
    trial.give(1);
    const pid = await untilReady(trial);
    // A busy machine may pause the worker between two signals.
    const kill = process.kill.bind(process);
    const slowKill = vi.spyOn(process, "kill").mockImplementation((target, signal) => {
      Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 300);
      return kill(target, signal);
    });
    trial.slot.stop(true);
    slowKill.mockRestore();
    await trial.until(() => trial.exit !== undefined);
    expect(await trial.output(0)).toBe(`skein_status: ${pid}\n`);
    expect(pid).toBeGreaterThan(1);
    await trial.until(() => !isAlive(pid));
    expect(trial.events).toEqual(["drained 0", "exit"]);
  });

  test("a warm slot runs commands of another job", async () => {
    await using trial = new Trial({ command: shell("echo one") });
    expect((await trial.one()).value.stdout).toBe("one\n");
    const code = { kind: "command" as const, ...shell("echo two") };
    trial.job = { ...trial.job, id: "fedcba9876543210", code };
    expect((await trial.one()).value.stdout).toBe("two\n");
  });
});
