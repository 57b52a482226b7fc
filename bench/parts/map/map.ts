/** Maps a function that returns its input, from a connected client, with one worker process per core. */
import { spawn } from "node:child_process";
import { copyFileSync } from "node:fs";
import { availableParallelism } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { cli, ProcessCluster } from "../../../test/processes/process-cluster.ts";
import type { Installed } from "../../../test/released/releases.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../../lib/cleanup.ts";
import { tsx } from "../../lib/program.ts";
import { figure, type Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { envOfCommand } from "../../systems/master-env.ts";

/** Maps that many tasks, and returns tasks per second, from the submit to the last result. */
type Mapper = (tasks: number) => Promise<number>;

const here = import.meta.dirname;
const cores = availableParallelism();

export async function mapOfFunctions(quick: boolean): Promise<Row[]> {
  const [rounds, tasks] = quick ? [1, 100] : [5, 3_000];
  await using open = new AsyncDisposableStack();
  const [skein, dask] = [await startSkeinMap(open), startDask(open)];
  for (const map of [skein, dask]) await map(2 * tasks);
  const samples = await inTurns(rounds, { Skein: () => skein(tasks), Dask: () => dask(tasks) });
  return [{ what: `a map of functions, ${figure(tasks)} per round`, unit: "/s", samples }];
}

export async function startSkeinMap(
  open: AsyncDisposableStack,
  release?: Installed,
): Promise<Mapper> {
  const options = { workers: cores, cli: () => release?.cli ?? cli, env: envOfCommand };
  const cluster = open.use(await ProcessCluster.start(options));
  // In the release's project, the program imports the release's SDK.
  if (release) {
    for (const file of ["./map-program.ts", "./noop.ts"])
      copyFileSync(join(here, file), join(release.project, file));
  }
  const args = ["--import", tsx, join(release?.project ?? here, "./map-program.ts")];
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  return startMapper(open, process.execPath, args, env);
}

function startDask(open: AsyncDisposableStack): Mapper {
  const args = [join(here, "dask-map.py"), String(cores), makeTemporaryDirectory("dask")];
  return startMapper(open, "python3", args);
}

function startMapper(
  open: AsyncDisposableStack,
  program: string,
  args: string[],
  more = {},
): Mapper {
  const env = { ...process.env, ...more };
  const child = spawn(program, args, { env, stdio: ["pipe", "pipe", "inherit"] });
  keepChild(child, "SIGTERM");
  open.defer(() => stopChild(child, "SIGTERM"));
  // The end of stdout reports an early exit.
  child.stdin.on("error", () => {});
  const rates = createInterface(child.stdout)[Symbol.asyncIterator]();
  return async (tasks) => {
    child.stdin.write(`${tasks}\n`);
    const rate = Number((await rates.next()).value);
    if (rate > 0) return rate;
    throw new Error(`${program} did not finish its map. Its error is above.`);
  };
}
