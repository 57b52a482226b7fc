/** How soon new code runs: after a file is saved on a laptop, and after a rolling deploy. */
import { realpathSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pathToFileURL } from "node:url";
import { connect } from "skein";
import { Closer } from "../../src/lib/closer.ts";
import { endProcess, until } from "../../test/processes/tools.ts";
import { Terminal } from "../../test/tools/terminal.ts";
import { makeProject } from "../built-app.ts";
import { monotonicMs } from "../clock.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { newBuild, startWorld } from "./world.ts";

export async function savedFile(rounds: number): Promise<Row> {
  await using terminal = await Terminal.open();
  makeProject(terminal.project);
  const save = (price: number) =>
    terminal.write(
      "jobs.ts",
      `import { defineTask } from "skein";
      export const quote = defineTask({ name: "quote", run: (): number => ${price} });`,
    );
  await save(0);
  const { url } = await terminal.up("--app jobs.ts");
  await using skein = await connect({ url, dataDir: join(terminal.project, ".skein") });
  const quotes = async (price: number) => {
    const { id } = await skein.enqueue("quote", null);
    return (await skein.job("quote", id).result({ timeout: "1m" })) === price;
  };
  await until(() => quotes(0));
  const seconds: number[] = [];
  for (let price = 1; price <= rounds; price++) {
    // The worker looks at its files at intervals, so the saves must not keep step with it.
    await sleep(1_000 + 1_000 * Math.random());
    const began = performance.now();
    await save(price);
    await until(() => quotes(price));
    seconds.push((performance.now() - began) / 1_000);
  }
  const what = "TypeScript file saved → first result from the new code, under `skein up --app`";
  return { what, unit: "s", goal: { atMost: 2 }, ...medianOf(seconds) };
}

/** Two workers are restarted in turn, while jobs arrive that sleep between their two attempts. */
export async function oldCode(): Promise<Row> {
  await using open = new Closer();
  const { cluster, jobs, notes, count } = await startWorld(open, { workers: 0, workerArgs: [] });
  const [old, next, ids] = [newBuild(), newBuild(), ["w1", "w2"]];
  for (const id of ids) cluster.startWorker(id, ["--app", old, "--app-version", "old"]);
  await cluster.workersActive(ids.length);
  let [sent, isSending] = [0, true];
  const sendAll = async () => {
    for (; isSending; await sleep(10)) await jobs.enqueue("napper", null, { id: String(sent++) });
  };
  const deploy = async () => {
    await until(() => notes().length >= 100);
    let leftAt = Infinity;
    for (const id of ids) {
      await endProcess(cluster.worker(id), "SIGTERM");
      leftAt = monotonicMs();
      cluster.startWorker(id, ["--app", next, "--app-version", "new"]);
      await cluster.workersActive(ids.length);
    }
    isSending = false;
    return leftAt;
  };
  const [leftAt] = await Promise.all([deploy(), sendAll()]);
  await until(async () => (await count("state:succeeded")) === sent);
  const oldUrl = pathToFileURL(realpathSync(old)).href;
  const all = notes().map(([job, url, at]) => ({ job, isOld: url === oldUrl, at: Number(at) }));
  const begunOld = new Set(all.filter(({ isOld }) => isOld).map(({ job }) => job));
  const later = all.filter(({ at }) => at > leftAt);
  const crossed = later.filter(({ job }) => begunOld.has(job)).length;
  if (crossed === 0) throw new Error("no job of the old code outlasted the deploy");
  const value = later.filter(({ isOld }) => isOld).length;
  return {
    what: "attempts on old code after the last old worker has left",
    value,
    unit: "attempts",
    goal: { atMost: 0 },
    note: `of ${figure(later.length)}; ${figure(crossed)} resumed a job that the old code had started`,
    samples: [value],
  };
}
