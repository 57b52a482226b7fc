/** Local types for the parts of graphile-worker that the benchmark uses, and the ways to start it. */
import { poolSize } from "../lib/application.ts";
import { loadPeer } from "./install.ts";

export interface GraphileSettings {
  readonly connectionString: string;
  readonly schema: string;
}

type TaskList = Readonly<Record<string, (payload: never) => Promise<void>>>;

interface GraphileUtils {
  addJob(task: string, payload: object, options: { jobKey: string }): Promise<{ id: string }>;
}

interface Graphile {
  readonly run: (options: object) => Promise<unknown>;
  readonly makeWorkerUtils: (options: object) => Promise<GraphileUtils>;
  readonly Logger: new (factory: () => () => void) => unknown;
  readonly WorkerPreset: unknown;
}

/** https://worker.graphile.org/docs/performance */
const tuned = {
  concurrentJobs: 24,
  maxPoolSize: poolSize,
  localQueue: { size: 500 },
  completeJobBatchDelay: 0,
  failJobBatchDelay: 0,
};

/** This also creates the schema. */
export async function startGraphileWorker(settings: GraphileSettings, taskList: TaskList) {
  const graphile = await loadGraphile();
  await graphile.run({ ...optionsOf(graphile, settings), taskList });
}

export async function openGraphileUtils(settings: GraphileSettings): Promise<GraphileUtils> {
  const graphile = await loadGraphile();
  return graphile.makeWorkerUtils(optionsOf(graphile, settings));
}

function loadGraphile(): Promise<Graphile> {
  // The package reads this when it loads. Without it, every job builds a log line that nobody reads.
  process.env["NO_LOG_SUCCESS"] = "1";
  return loadPeer<Graphile>("graphile-worker", [
    "run",
    "makeWorkerUtils",
    "Logger",
    "WorkerPreset",
  ]);
}

function optionsOf({ Logger, WorkerPreset }: Graphile, settings: GraphileSettings) {
  const worker = { ...tuned, ...settings, logger: new Logger(() => () => undefined) };
  return {
    preset: { extends: [WorkerPreset], worker },
    noHandleSignals: true,
    parsedCronItems: [],
  };
}
