// Tests how a worker builds, keeps and removes layers.

import { cpSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test, vi } from "vitest";
import { limits } from "../../../src/protocol/limits.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { readVariables } from "../../../src/worker/environments/layer-files.ts";
import { Site } from "../../../src/worker/environments/site.fixture.ts";
import { maySandbox } from "../../tools/sandbox.ts";
import { mayMount, smallDisk } from "../../faults/tools.ts";
import { isAlive } from "../tools.ts";

const greets = `echo '{"GREETING": "hello", "OWN": "layer"}' > variables.json`;
const tool = (says: string) =>
  `mkdir bin; printf '#!/bin/sh\\necho ${says}' > bin/tool; chmod +x bin/tool`;
const fills = (mib: number, name: string) => `head -c ${mib * 2 ** 20} /dev/urandom > ${name}`;
const hangs = "sleep 600 & echo pid $!; wait";
const { code: cancelled } = endReasons.cancelled;

async function pidOf({ stderr }: ReturnType<Site["start"]>): Promise<number> {
  await expect.poll(stderr).toMatch(/pid \d+\n/);
  return Number(/pid (\d+)/.exec(await stderr())?.[1]);
}

test("a build that prints is progress for its attempts, and for those whose builds wait behind it", async () => {
  await using site = new Site();
  const prints = "while sleep 0.1; do echo still here; done";
  const silent = "sleep 600";
  const all = [prints, prints, silent, "true"].map((script) => site.start([script]));
  const areActive = () => all.map(({ activity }) => activity.count > 0);
  await expect.poll(areActive).toEqual([true, true, false, true]);
});

test("commands, functions and shared slots wait for one build, and get its programs and variables", async () => {
  await using site = new Site();
  const layers = [
    `${tool("one")}; ${greets}; echo x >> ../../builds; touch "$SKEIN_DOWNLOADS/a"`,
    `echo "$(tool) $GREETING"; ${tool("two")}; test "$PWD" = "$SKEIN_LAYER"`,
  ];
  const code = { kind: "function", bundle: "a".repeat(64) } as const;
  const first = site.start(layers, "echo $(tool) $GREETING $OWN $SKEIN_LAYERS");
  const others = [site.start(layers, "", { code }), site.start(layers, "", { code, perSlot: 4 })];
  const { value, logBytes } = await first.end;
  expect(value.stdout).toMatch(/^two hello job \/[^:]+:\/[^:]+\n$/);
  await expect.poll(first.stderr).toContain("one hello\n");
  expect(logBytes).toBe((await first.stderr()).length + value.stdout.length);
  expect(first.events).toEqual(["preparing", "prepared"]);
  for (const other of others) {
    expect((await other.end).value).toBe("hello");
    await expect.poll(other.stderr).toMatch(/The output is in `skein logs 0+\/0`/);
  }
  expect(readFileSync(join(site.dir, "builds"), "utf8")).toBe("x\n");
  expect(site.files).toHaveLength(4);
});

test("a failed build leaves nothing, and is not repeated for the attempts that were on their way", async () => {
  await using site = new Site();
  const layers = [
    "test -e ../../failed && exit; touch ready ../../failed; echo no such package >&2; exit 3",
  ];
  const failed = {
    reason: "no_environment",
    value: { message: "layer0: exit code 3", tail: "no such package\n" },
  };
  expect(await site.start(layers).end).toMatchObject(failed);
  expect(await site.start(layers).end).toMatchObject(failed);
  expect(site.files).toEqual([]);
  site.expire(5_000);
  expect((await site.start(layers).end).value.exitCode).toBe(0);
});

test("a build has no result, whatever it prints or leaves in $SKEIN_OUT", async () => {
  await using site = new Site();
  const { end } = site.start(["head -c 4096 /dev/zero", "echo a > $SKEIN_OUT/a"]);
  expect((await end).value).toMatchObject({ exitCode: 0 });
});

test("a build that exits with 0 when its whole service is stopped leaves no layer", async () => {
  await using site = new Site();
  const { end } = site.start(["trap 'exit 0' TERM; kill $PPID $$; touch rest"]);
  expect((await end).value.message).toBe("layer0: it was interrupted by a signal");
  expect(site.files).toEqual([]);
});

test("two builds run at once, and end by their own timeout or when nobody waits", async () => {
  await using site = new Site();
  const timeouts = { queuedMs: 0, runMs: 1, silenceMs: 1 };
  const start = (name: string) => site.start([`${hangs} # ${name}`], "true", { timeouts });
  const [a, b, c] = [start("a"), start("b"), start("c")];
  const [pidA, pidB] = [await pidOf(a), await pidOf(b)];
  expect(site.has(`${hangs} # c`)).toBe(false);
  for (const { slot, given } of [a, b]) slot.cancel(given, cancelled, 0);
  // The task has not started, so it needs no undo.
  expect((await a.end).reason).toBe(endReasons.givenBack.name);
  const heir = start("b");
  await expect.poll(heir.stderr).not.toBe("");
  site.expire(60_000);
  const pidC = await pidOf(c);
  expect([isAlive(pidA), isAlive(pidB)]).toEqual([false, true]);
  site.expire(limits.prepareMs);
  for (const { end } of [heir, c]) expect((await end).value.message).toContain("--prepare-timeout");
  await expect.poll(() => [pidB, pidC].filter(isAlive)).toEqual([]);
  expect(site.files).toEqual([]);
});

test("a drain does not wait for a build, and the worker's exit removes it", async () => {
  await using site = new Site();
  const task = site.start([hangs]);
  const pid = await pidOf(task);
  site.isLeaving = true;
  expect((await task.end).reason).toBe(endReasons.drained.name);
  await site.close();
  expect(site.files).toEqual([]);
  await expect.poll(() => isAlive(pid)).toBe(false);
});

test("a restart keeps a layer, but not a copied one, or what a kill left at any stage", async () => {
  await using site = new Site();
  await site.start([greets]).end;
  await site.close();
  const whole = site.files.toSorted();
  const path = (name = "") => join(site.dir, "environments", name);
  for (const name of ["begun", "built", "built.downloads", "synced", "torn", "lone.downloads"]) {
    cpSync(path(whole[0]), path(name), { recursive: true });
  }
  for (const name of ["synced.ready.draft", "torn.ready"]) writeFileSync(path(name), "{");
  await using again = new Site({ dir: site.dir });
  await expect.poll(() => again.files.toSorted()).toEqual(whole);
  const task = again.start([greets], "echo $GREETING");
  expect([(await task.end).value.stdout, task.events]).toEqual(["hello\n", []]);
  cpSync(path(), join(`${site.dir}-copy`, "environments"), { recursive: true });
  await using copy = new Site({ dir: `${site.dir}-copy` });
  await expect.poll(() => copy.files).toEqual([]);
  rmSync(path(), { recursive: true });
  task.slot.give([{ ...task.given, attempt: 2 }]);
  await expect.poll(() => task.events).toEqual(["dropped", "exit"]);
  expect((await again.start([greets], "echo $GREETING").end).value.stdout).toBe("hello\n");
  expect(again.files.toSorted()).toEqual(whole);
});

test("layers go when room is short or after a week, but never under a running task", async () => {
  await using site = new Site({ environmentsBytesMax: 3.5 * 2 ** 20 });
  const [busy, base, upper, next] = [fills(1, "a"), fills(1, "b"), fills(1, "c"), fills(1, "d")];
  await pidOf(site.start([busy], `exec >&2; ${hangs}`));
  const warm = site.start([base, upper]);
  await warm.end;
  expect((await site.start([fills(3, "e")]).end).value.message).toContain("--environments-max");
  expect(site.files).toHaveLength(6);
  await site.start([next]).end;
  expect(warm.events).toContain("exit");
  const kept = () => [site.has(busy), site.has(base), site.has(base, upper), site.has(next)];
  expect(kept()).toEqual([true, true, false, true]);
  site.daysAhead = 8;
  await site.environments.sweep();
  expect(kept()).toEqual([true, false, false, true]);
});

test.skipIf(!mayMount)(
  "on a full disk, unused layers go and a build is tried once more (only root may mount one)",
  async () => {
    await using disk = smallDisk(16);
    await using site = new Site({ dir: join(disk?.path ?? "", "w") });
    await site.start([fills(9, "old")]).end;
    const task = site.start([fills(9, "new")]);
    expect((await task.end).value.exitCode).toBe(0);
    task.slot.stop(false);
    await expect.poll(() => task.events).toContain("exit");
    // A command with a device gets a new slot, so nothing holds its layer between two tasks.
    writeFileSync(join(site.dir, "other"), Buffer.alloc(5 * 2 ** 20));
    await site.environments.sweep();
    expect(site.files).toHaveLength(2);
    rmSync(join(site.dir, "other"));
    site.daysAhead = 6;
    await site.environments.sweep();
    expect(site.files).toHaveLength(2);
    writeFileSync(join(site.dir, "other"), Buffer.alloc(5 * 2 ** 20));
    await site.environments.sweep();
    expect(site.files).toEqual([]);
    expect((await site.start([fills(20, "huge")]).end).value.message).toContain("disk is full");
    expect(site.files).toEqual([]);
  },
);

test.skipIf(!maySandbox)(
  "in a sandbox, only its own build can write to a layer (needs bubblewrap)",
  async () => {
    await using site = new Site({ sandbox: { hidden: [] } });
    const layers = [tool("one"), 'touch own "$SKEIN_DOWNLOADS/a" && ! touch "$SKEIN_LAYERS/b"'];
    const { value } = await site.start(layers, '! touch "${SKEIN_LAYERS#*:}/c" && tool').end;
    expect(value).toMatchObject({ stdout: "one\n" });
    const linked = await site.start(["echo {} > a; ln -s a variables.json"]).end;
    expect(linked.value.message).toContain("must be a regular file");
  },
);

test.each([
  ...["{", "null", "[]", '{"A": 1}', '{"A=B": ""}', '{"A": "\\u0000"}'].map((text) => [
    text,
    "names to strings",
  ]),
  ['{"CUDA_VISIBLE_DEVICES": "0"}', "is reserved by the worker"],
  ['{"NPM_TOKEN": "a"}', "is reserved by the worker"],
])("the variables %s are refused", async (text = "", why = "") => {
  await using site = new Site();
  writeFileSync(join(site.dir, "variables.json"), text);
  await expect(readVariables(site.dir, ["NPM_TOKEN"])).rejects.toThrow(why);
});

test("conda's Python and R ignore the packages in the worker's home, and other programs are left alone", async () => {
  await using site = new Site();
  const seen = async (programs: string) => {
    const build = `mkdir bin; cd bin; touch ${programs}; echo '{"CONDA_PREFIX": "/"}' > ../variables.json`;
    const command = 'echo "$PYTHONNOUSERSITE ${R_LIBS_USER#$SKEIN_LAYERS}"';
    return (await site.start([build], command).end).value.stdout;
  };
  expect(await seen("python R")).toBe("1 /lib/R/library\n");
  expect(await seen("ffmpeg")).toBe(" \n");
});

test("a slot whose process does not exit gives up its layer to a new build", async () => {
  await using site = new Site({ environmentsBytesMax: 1_500_000 });
  const large = (name: string) => [`head -c 1000000 /dev/urandom > ${name}`];
  const stuck = site.start(large("a"));
  await stuck.end;
  using stop = vi.spyOn(stuck.slot, "stop").mockImplementation(() => {});
  const next = site.start(large("b"));
  await expect.poll(() => stop.mock.calls).not.toEqual([]);
  site.expire(limits.deviceExitMs);
  expect(await next.end).toMatchObject({ reason: "succeeded" });
  expect(site.has(...large("a"))).toBe(false);
});
