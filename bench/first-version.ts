/**
 * `npm run bench -- first-version [--quick] [--only sqlite,disk,masters,large,last,last-start]`
 *
 * Compares this version with 0.1.0, also under loads that an optimization could hurt. The parts named `last`
 * compare it with the last release. Each version has its own cluster and its own SDK. Both stay alive and take turns.
 */
import { copyFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { Closer } from "../src/lib/closer.ts";
import { setWhims, whimsEnv, whimsLibrary } from "../test/chaos/whims.ts";
import { at, Said } from "../test/faults/tools.ts";
import { cli, ProcessCluster } from "../test/processes/process-cluster.ts";
import type { Release } from "../test/released/releases.ts";
import { tsx } from "../test/tools/machine.ts";
import { timeOf } from "./commands/timing.ts";
import type { Step } from "./desk-program.ts";
import { deskOf, deskProgram, type Desk } from "./desk.ts";
import { lastRelease } from "./machine.ts";
import { ratioOfRates } from "./pairs.ts";
import { installForBench } from "./release.ts";
import type { Row } from "./rows.ts";
import { runSuite } from "./suite.ts";

interface Setup {
  readonly rounds: number;
  /** The default is 0.1.0. */
  readonly release?: Release;
  readonly masters?: number;
  /** The delay added to each fsync of the master. */
  readonly syncMs?: number;
}
type Side = Desk & { readonly cluster: ProcessCluster; readonly main: string };
type Load = readonly [what: string, step: Step, count: number];

/** The share of the last release's speed that every version must keep. */
const ofLastRelease = 0.97;

export function runFirstVersion(args: readonly string[]): Promise<void> {
  return runSuite("first-version", args, (quick) => {
    const rounds = quick ? 3 : 7;
    return {
      sqlite: () =>
        compare({ rounds }, [
          ["one task at a time", "oneByOne", 1_000],
          ["one job of 200,000 tasks", "map", 200_000],
          ["small jobs from 64 callers", "manyCallers", 3_000],
          ["inputs of 10 kB", "largeInputs", 2_000],
        ]),
      disk: () =>
        compare({ rounds, syncMs: 10 }, [
          ["fsync 10 ms slower: one task at a time", "oneByOne", 20],
          ["fsync 10 ms slower: 64 callers", "manyCallers", 600],
          ["fsync 10 ms slower: one job", "map", 30_000],
        ]),
      masters: () =>
        compare({ rounds, masters: 4 }, [
          ["four masters: one task at a time", "oneByOne", 300],
          ["four masters: one job", "map", 100_000],
        ]),
      large() {
        const millions = quick ? 1 : 10;
        return compare({ rounds: 1 }, [[`one job of ${millions} million`, "map", millions * 1e6]]);
      },
      last: () =>
        compare({ rounds: quick ? 1 : 3 * rounds, release: lastRelease }, [
          [`÷ ${lastRelease}: one task at a time`, "oneByOne", 200],
          [`÷ ${lastRelease}: one job of 200,000 tasks`, "map", 200_000],
          [`÷ ${lastRelease}: small jobs from 64 callers`, "manyCallers", 3_000],
        ]),
      "last-start": () => compareStart(quick ? 1 : 3 * rounds),
    };
  });
}

async function compare(setup: Setup, loads: readonly Load[]): Promise<Row[]> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open, setup);
  const rows: Row[] = [];
  for (const [what, step, count] of loads) {
    for (const desk of [today, before]) await desk(step, Math.min(3 * count, 50_000));
    const rate = (desk: Desk) => () => desk(step, count);
    const ratio = await ratioOfRates(setup.rounds, rate(today), rate(before));
    rows.push({ what, goal: { atLeast: setup.release ? ofLastRelease : 1 }, ...ratio });
  }
  return rows;
}

async function compareStart(rounds: number): Promise<Row[]> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open, { release: lastRelease });
  const rows: Row[] = [];
  for (const args of [["--help"], ["status"], ["run", "--", "true"]]) {
    const starts =
      ({ main, cluster }: Side) =>
      async () => {
        const { ms } = await timeOf({ argv: [main, ...args], env: at(cluster) });
        return 1_000 / ms;
      };
    const ratio = await ratioOfRates(rounds, starts(today), starts(before));
    const what = `÷ ${lastRelease}: skein ${args.join(" ")}`;
    rows.push({ what, goal: { atLeast: ofLastRelease }, ...ratio });
  }
  return rows;
}

export async function startBothVersions(open: Closer, setup: Partial<Setup> = {}) {
  const first = installForBench(setup.release ?? "0.1.0");
  open.defer(async () => first[Symbol.dispose]());
  for (const file of ["desk-program.ts", "noop-rate.ts", "tasks.ts"]) {
    copyFileSync(join(dirname(deskProgram), file), join(first.project, file));
  }
  const today = await startSide(open, setup, cli, deskProgram);
  const before = await startSide(open, setup, first.cli, join(first.project, "desk-program.ts"));
  return { today, before };
}

async function startSide(
  open: Closer,
  setup: Partial<Setup>,
  main: string,
  program: string,
): Promise<Side> {
  const { masters = 1, syncMs } = setup;
  if (syncMs && !whimsLibrary()) throw new Error("A slow disk needs a C compiler.");
  const options = { workers: 2, masters, cli: () => main, ...(syncMs && { env: whimsEnv }) };
  const cluster = open.use(await ProcessCluster.start(options));
  if (syncMs) setWhims(cluster.dir, cluster.master.pid ?? 0, { syncMs });
  const said = new Said([], at(cluster), "pipe", [], ["--import", tsx, program]);
  open.defer(async () => void (await said.ended(0)));
  return Object.assign(deskOf(said), { cluster, main });
}
