/** Makes load with wrk, which needs far less of the shared cores than a client in Node would. */
import { execFile } from "node:child_process";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";

export interface Load {
  readonly connections: number;
  readonly seconds: number;
  /** The calls per second. Without it, each connection calls again at once. */
  readonly rate?: number;
}

export interface Loaded {
  readonly calls: number;
  /** Calls with a status from 400 up, or without a response. */
  readonly failed: number;
  readonly seconds: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

const script = fileURLToPath(new URL("./wrk.lua", import.meta.url));

export function wrk(url: string, load: Load): Promise<Loaded> {
  return start(url, load).result;
}

/** Keeps the load up for as long as `work` takes. */
export async function wrkDuring(
  url: string,
  connections: number,
  work: () => Promise<unknown>,
): Promise<Loaded> {
  const { child, result } = start(url, { connections, seconds: 120 });
  await Promise.all([work().finally(() => child.kill("SIGINT")), result]);
  return result;
}

function start(url: string, { connections, seconds, rate }: Load) {
  const flags = ["-t1", `-c${connections}`, `-d${seconds}s`, "--timeout", "30s", "-s", script];
  const pause = rate === undefined ? [] : ["--", String((1_000 * connections) / rate)];
  const running = promisify(execFile)("wrk", [...flags, url, ...pause]);
  // The script prints this last line.
  const result = running.then(
    ({ stdout }) => JSON.parse(stdout.slice(stdout.lastIndexOf("{"))) as Loaded,
  );
  return { child: running.child, result };
}
