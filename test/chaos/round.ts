/**
 * Runs one round: puts a cluster under load, injects faults, heals them, and checks the promises. The seed
 * determines everything except the machine's timing.
 */
import { join } from "node:path";
import { cp, mkdtemp, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { createProducer } from "skein/producer";
import { builtApp } from "../../bench/lib/built-app.ts";
import { until } from "../processes/process-cluster.ts";
import { Random } from "../simulator/random.ts";
import { openFront, type Front } from "../tools/link-front.ts";
import { check } from "./checker.ts";
import { Clients, patienceMs } from "./clients.ts";
import { now, saveHistory, type History } from "./history.ts";
import { nemeses, type NemesisName } from "./nemeses.ts";
import type { Nemesis } from "./nemesis.ts";
import { readRuns, Recorder } from "./recorder.ts";
import { World, type Engine } from "./world.ts";

export interface RoundOptions {
  readonly seed: number;
  /** The nemeses take turns until the time is up. Each strikes at least once. */
  readonly nemeses: readonly NemesisName[];
  readonly seconds: number;
  /** The default is "sqlite". */
  readonly engine?: Engine;
  readonly masters?: number;
  readonly workers?: number;
  /** The pause between a client's requests. The default is 5 to 40 ms. */
  readonly paceMs?: readonly [least: number, most: number];
  /** Adds a producer whose links are cut in the middle of their frames. It passes nginx, or only the relay. */
  readonly producer?: "relay" | "nginx" | undefined;
  /** Receives progress messages. */
  readonly trace?: ((line: string) => void) | undefined;
}

export interface RoundResult {
  readonly violations: readonly string[];
  readonly history: History;
  readonly strikes: number;
  readonly tasks: number;
  readonly terms: number;
  /** The folder with the history and data of a failed round. */
  readonly kept: string | undefined;
}

/** How long the work may take to finish after healing. Only a broken system reaches this limit. */
const settleMs = 60_000;

export async function runRound(options: RoundOptions): Promise<RoundResult> {
  const { seed, engine = "sqlite", masters = 3, workers = 3, trace = () => {} } = options;
  const random = new Random(`chaos ${seed}`);
  const needs: readonly Nemesis[] = options.nemeses.map((name) => nemeses[name]);
  const gated = needs.some(({ gates }) => gates);
  const whims = needs.some((one) => one.whims);
  const env = {
    ...(needs.some(({ silence }) => silence) ? { SKEIN_LOST_AFTER_MS: "5000" } : {}),
    // Half of the rounds snapshot often, so that masters restart from snapshots and a trimmed journal.
    ...(random.chance(0.5) ? { SKEIN_SNAPSHOT_BATCHES: "400" } : {}),
  };
  const size = { engine, masters, workers, gated, whims };
  const nginx = options.producer === "nginx";
  await using front =
    options.producer && (await openFront({ masters, random: new Random(`front ${seed}`), nginx }));
  await using world = await World.start({ ...size, env, trace, ...(front && withApp(front)) });
  trace(`a cluster of ${masters} masters in ${world.cluster.dir}`);
  const recorder = new Recorder();
  const log = join(world.cluster.dir, "runs");
  const clients = new Clients({
    connect: (retryMs) => world.connect(retryMs),
    masters: () => world.cluster.urls,
    token: world.cluster.token,
    producer: front && (await producerOf(world, front)),
    recorder,
    random: random.fork("clients"),
    log,
    longMs: 3_000,
    paceMs: options.paceMs ?? [5, 40],
  });
  // On a busy machine, a short round could otherwise end before its clients have a job to read.
  await until(() => recorder.operations.some((one) => one.kind === "read" && one.index), settleMs);
  const faults: string[] = [];
  const strikes = await strike(world, random.fork("nemeses"), options).catch((error: unknown) => {
    faults.push(`P6: a nemesis could not go on: ${String(error)}`);
    return 0;
  });
  await world.heal();
  trace(front ? `healed; the proxy saw ${front.summary()}` : "healed");
  const settled = await settle(world, clients, faults);
  for (const fault of faults) trace(fault);
  const history: History = {
    seed,
    nemesis: options.nemeses.join(","),
    settled,
    operations: recorder.operations,
    runs: readRuns(log),
    harms: world.harms,
    batches: await world.journal.finish().catch((error: unknown) => {
      faults.push(`P5: the journal cannot be read to its end: ${String(error)}`);
      return world.journal.batches;
    }),
  };
  const violations = [...faults, ...check(history), ...(front?.complaints() ?? [])];
  const kept = violations.length > 0 ? await keep(world, history) : undefined;
  const terms = history.batches.at(-1)?.term ?? 0;
  return { violations, history, strikes, tasks: clients.asked, terms, kept };
}

function withApp({ masterArgs }: Front) {
  const app = builtApp(new URL("./chaos-tasks.ts", import.meta.url));
  return { cluster: { masterArgs, workerArgs: ["--app", app] } };
}

async function producerOf(world: World, front: Front) {
  await using skein = await world.connect(10_000);
  return createProducer({ ...(await front.admit(skein.client, "web")), callTimeout: patienceMs });
}

async function strike(world: World, random: Random, options: RoundOptions): Promise<number> {
  const endAt = now() + options.seconds * 1_000;
  let strikes = 0;
  while (strikes < options.nemeses.length || now() < endAt) {
    await sleep(random.between(300, 1_200));
    const name = options.nemeses[strikes++ % options.nemeses.length];
    if (name === undefined) break;
    const nemesis: Nemesis = nemeses[name];
    options.trace?.(`${name}: ${nemesis.text}`);
    await nemesis.strike(world, random, (ms) => sleep(ms));
  }
  return strikes;
}

/** Waits for all responses and jobs, and reports a violation on timeout (P6). */
async function settle(world: World, clients: Clients, faults: string[]): Promise<boolean> {
  const stopped = clients.stop().then(() => true);
  // The timer must not keep the process alive.
  const late = sleep(settleMs, false, { ref: false });
  const answered = await Promise.race([stopped, late]);
  if (!answered) {
    faults.push(`P6: clients wait for answers ${settleMs} ms after all was healed`);
    await clients.abandon();
  }
  try {
    await using skein = await world.connect(10_000);
    await until(async () => (await skein.client.status()).jobs.unfinished === 0, settleMs);
  } catch (error) {
    faults.push(`P6: jobs have not ended ${settleMs} ms after all was healed: ${String(error)}`);
  }
  return true;
}

/** Saves the history, data and logs in a folder that outlives the round. */
async function keep(world: World, history: History): Promise<string> {
  const dir = await mkdtemp(join(tmpdir(), `skein-chaos-${history.seed}-`));
  saveHistory(join(dir, "history.jsonl"), history);
  await writeFile(join(dir, "stderr"), world.said.join(""));
  await cp(world.cluster.dir, join(dir, "data"), { recursive: true });
  return dir;
}
