import { setImmediate } from "node:timers/promises";
import { expect, onTestFinished, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { jobOf } from "../agent/agent.fixture.ts";
import type { SlotHandlers } from "../slots/executor.ts";
import type { FailedApp, LoadedApp } from "./app-loader.ts";
import { appFailed } from "./app-options.ts";
import { AppSlots } from "./app-slots.ts";
import { OwnFiles } from "./own-files.ts";
import { Project } from "./project.fixture.ts";

const named: JobDescriptor = { ...jobOf(1), code: { kind: "app", app: "shop" } };
const ignore = () => {};

/** The text of the one file is the version. No process is started. */
function world({ watch = false } = {}) {
  const project = new Project({ "jobs.js": "v1" });
  const file = project.path("jobs.js");
  const clock = new HandClock();
  const events: string[] = [];
  const processes: SlotHandlers[] = [];
  const disk = { version: "v1", isBroken: false };
  const loaded = (): LoadedApp => ({
    kind: "loaded",
    manifest: { app: "shop", version: disk.version, tasks: [] },
    launch: { dir: project.dir, nodeFlags: [], order: { file } },
    files: new OwnFiles(file),
  });
  const load = async (): Promise<LoadedApp | FailedApp> => {
    events.push("load");
    const error = appFailed("it threw", "Correct it.");
    return disk.isBroken ? { kind: "failed", error, files: new OwnFiles(file) } : loaded();
  };
  const app: AppSlots = new AppSlots({
    clock,
    log: silentLog,
    executor: {
      start(_, id, handlers) {
        processes.push(handlers);
        const stop = (force: boolean) => void events.push(`${force ? "kill" : "stop"} ${id}`);
        return { id, pid: undefined, give: ignore, drop: ignore, cancel: ignore, stop };
      },
    },
    loader: { load },
    first: loaded(),
    watch,
    drainMs: 10_000,
    onHealthChange: () => events.push(app.unhealthyReason === undefined ? "healthy" : "unhealthy"),
    onReload: ignore,
    onVersion: () => events.push(`announce ${app.manifest.version}`),
  });
  onTestFinished(() => app.close());
  const quiet = { onOutcomes: ignore, onDropped: ignore, onStarted: ignore, onProgress: ignore };
  return {
    app,
    disk,
    processes,
    start: (id: number, job = named) =>
      app.start(job, id, { ...quiet, onReady: () => events.push(`ready ${id}`), onExit: ignore }),
    save: (version: string) => project.write("jobs.js", (disk.version = version)),
    /** Returns what has happened since the last call. */
    async after(ms = 0): Promise<string[]> {
      await setImmediate();
      clock.pass(ms);
      await setImmediate();
      return events.splice(0);
    },
  };
}

test("after a change no slot starts, and the new version is loaded only when the old slots have exited", async () => {
  const { start, save, after, processes } = world();
  start(1);
  processes[0]?.onReady();
  start(2, jobOf(2));
  save("v2");
  start(3);
  expect(await after()).toEqual(["ready 1", "unhealthy", "stop 1"]);
  expect(processes).toHaveLength(2);
  expect(await after(10_000)).toEqual(["kill 1"]);
  processes[0]?.onExit("killed");
  expect(await after()).toEqual(["load", "announce v2", "healthy"]);
});

test("a slot during whose load a file was written gets no attempt, even if the file is as before", async () => {
  const { start, save, after, processes } = world();
  start(1);
  save("v1");
  processes[0]?.onReady();
  expect(await after()).toEqual(["kill 1", "load"]);
});

test("only a worker that watches notices a change without starting a slot", async () => {
  for (const watch of [false, true]) {
    const { save, after } = world({ watch });
    save("v2");
    expect(await after(1_000)).toEqual(
      watch ? ["unhealthy", "load", "announce v2", "healthy"] : [],
    );
  }
});

test("a load that fails for a while makes the worker unhealthy, and spares the slots that have loaded", async () => {
  const { app, start, after, processes, disk } = world();
  start(1);
  processes[0]?.onReady();
  disk.isBroken = true;
  start(2);
  processes[1]?.onExit("it threw");
  expect(await after()).toEqual(["ready 1", "load", "unhealthy"]);
  expect(app.unhealthyReason).toBe("it cannot load the app shop: it threw");
  disk.isBroken = false;
  expect(await after(1_000)).toEqual(["load", "healthy"]);
});

test("a task fails without a process only if its memory limit keeps stopping a module that loads", async () => {
  const small = { ...named, needs: { ...named.needs, amounts: { memory: 100_000 } } };
  for (const [job, isBroken, spawned] of [
    [small, false, 3],
    [named, false, 4],
    [small, true, 4],
  ] as const) {
    const { start, after, processes, disk } = world();
    for (let id = 0; id < 4; id++) {
      start(id, job);
      disk.isBroken = isBroken;
      processes[id]?.onExit("it died");
      await after();
      disk.isBroken = false;
      await after(1_000);
    }
    expect(processes).toHaveLength(spawned);
  }
});

test("a slot that never finishes loading is killed", async () => {
  const { start, after } = world();
  start(1);
  expect(await after(limits.appLoadMs - 1)).toEqual([]);
  expect(await after(1)).toEqual(["kill 1"]);
});
