/** Runs one round: starts a cluster, puts it under load, injects a fault, repairs it, and reads the reports. */
import { mkdtempSync, rmSync } from "node:fs";
import { loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { pastLimits } from "../../src/protocol/limits/past.ts";
import { World } from "../chaos/world.ts";
import { cli } from "../processes/process-cluster.ts";
import { installRelease, previousRelease } from "../released/releases.ts";
import { Random } from "../simulator/random.ts";
import { LoopDisk } from "../tools/loop-disk.ts";
import { leader, type Expected } from "./expected.ts";
import type { Fault, Setup } from "./fault.ts";
import { startLoad } from "./load.ts";
import { Probes, slowly } from "./probes.ts";
import { incidentsOf, reportOf, transcript } from "./reports.ts";
import { makeScene, mishapFile, type Scene } from "./scene.ts";
import { isFound, type Observed } from "./score.ts";

export interface RoundOptions {
  readonly seed: string;
  /** Injects and repairs the fault, but reads no report. */
  readonly dry?: boolean;
  /** Also records what the command line shows. */
  readonly keep?: boolean;
  /** Shortens the fault and the wait after it. Only the test of this file does that. */
  readonly hurryMs?: number;
  /** Called when the processes have started, and the round needs little of the machine. */
  readonly started?: () => void;
}

export interface Played extends Observed {
  /** From the fault to its repair. */
  readonly seconds: number;
  /** The machine's load average at the repair. */
  readonly load: number;
  readonly transcript?: string;
}

/** An alert that began at the repair has been recorded by then. */
const afterMs = pastLimits.alertAfterMs + 5_000;

/** Rejects if the round proves nothing, because the fault had no effect or was not repaired. */
export async function playRound(fault: Fault, options: RoundOptions): Promise<Played> {
  const { setup = {}, dueMs = 0 } = fault;
  const { dry = false, hurryMs } = options;
  const random = new Random(`incidents ${options.seed} ${fault.name}`);
  const folder = mkdtempSync(join(tmpdir(), "round-"));
  using _folder = { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) };
  await using disk = setup.disk ? LoopDisk.make(300) : undefined;
  using old = setup.previousRelease ? installRelease(previousRelease) : undefined;
  let installed = old?.cli ?? cli;
  await using world = await startWorld(setup, { folder, disk, cli: () => installed });
  await using skein = await world.connect(30_000);
  await using _load = startLoad(world, random.fork("load"), mishapFile(folder));
  const probes = new Probes(world);
  await slowly(() => probes.status(({ tasks }) => tasks.succeeded > 0), "no task ran");
  options.started?.();
  const enough = hurryMs === undefined ? 4 * world.workers.length : 1;
  await slowly(() => probes.status(({ tasks }) => tasks.succeeded >= enough), "few tasks ran");
  if (await probes.deposed()) throw new Error(`${leader} lost its term before the fault`);

  const scene = makeScene({
    ...{ world, skein, probes, folder, disk, dueMs },
    random: random.fork("fault"),
    install: () => (installed = cli),
    lengthMs: hurryMs ?? random.between(30_000, 45_000),
    isNamed: (expected) => (dry ? Promise.resolve(true) : isNamed(world, expected)),
  });
  const since = new Date();
  await fault.strike(scene);
  const seconds = Math.round((Date.now() - since.getTime()) / 1_000);
  const load = Number(loadavg()[0]?.toFixed(1));
  if (!scene.tookEffect()) throw new Error("the fault had no effect");
  await Promise.all([worksAgain(scene), sleep(dry ? 0 : (hurryMs ?? afterMs))]);
  const read = dry ? { reports: [] } : await readReports(scene, since, options);
  return { expected: scene.expected, ...read, seconds, load };
}

interface Places {
  readonly folder: string;
  readonly disk: LoopDisk | undefined;
  readonly cli: () => string;
}

function startWorld(setup: Setup, { folder, disk, cli }: Places): Promise<World> {
  const { masters = 2, workers = 3, etcd, gates = false, whims = false } = setup;
  const workerArgs = ["--data", join(folder, "workers"), ...(setup.workerArgs ?? [])];
  const dir = disk && { dir: mkdtempSync(join(disk.path, "data-")) };
  return World.start({
    ...{ masters, workers, whims, env: {}, trace: () => {} },
    engine: etcd ? "etcd" : setup.postgres ? "postgres" : "sqlite",
    gated: gates,
    unwatched: true,
    cluster: { cpus: 1, cli, workerArgs, ...dir },
  });
}

async function isNamed(world: World, expected: Expected): Promise<boolean> {
  const incidents = await incidentsOf(world).catch(() => []);
  return incidents.some(({ findings }) => isFound(expected, findings));
}

async function worksAgain({ world, probes }: Scene): Promise<void> {
  const isBack = () => probes.status(({ workers }) => workers.active >= world.workers.length);
  await slowly(isBack, "the workers did not come back after the repair");
  await slowly(async () => {
    const job = await probes.run(["true"], 8_000);
    return (await probes.client.job(job)).state === "succeeded";
  }, "no task ran after the repair");
}

async function readReports({ world, expected }: Scene, since: Date, { keep }: RoundOptions) {
  const ids = (await incidentsOf(world)).map(({ id }) => id);
  const reports = [];
  for (const incident of ids) reports.push(await reportOf(world, { incident }));
  const isNameless = expected.length > 0 && expected.every(({ cause }) => cause.length === 0);
  const span = isNameless && { span: await reportOf(world, { since: since.toISOString() }) };
  const asks = ids.length > 0 ? ids.map((id) => ["get", id]) : [["--since", since.toISOString()]];
  return {
    reports,
    ...span,
    ...(keep && { transcript: await transcript(world, [["list"], ...asks]) }),
  };
}
