/**
 * `npm run bench -- jobs [--main | --only NAMES] [--seconds 20] [--warm 5] [--rounds 5] [--no-peers | --no-graphile]`
 *
 * Many small jobs as a web application sends them, beside BullMQ and graphile-worker. All sync every commit to disk.
 * A peer is left out if its server is not installed.
 *
 * - `--main --seconds 6` measures the six main rows in about 15 minutes.
 * - `--only archive` first fills an archive with ten million jobs, so it runs only when it is named.
 * - `--named` enqueues the jobs by name and with ids, for a worker with `--app`. It leaves out graphile-worker.
 * - `--quick` only shows that it all runs.
 *
 * `npm run bench -- jobs --cpu [--only stream] [--seconds 3] [--warm 2] [--profile DIR]`
 *
 * Runs only Skein, and prints the CPU time that each process and thread needs for one job.
 */
import { parseArgs } from "node:util";
import { describeStorage } from "../peers/servers.ts";
import { checkOnly, positive, runMeasures, suiteOptions } from "../suite.ts";
import { compare, type Plan } from "./compare.ts";
import { measureCpu } from "./cpu.ts";
import { mainShapes, shapes } from "./shapes.ts";
import { crowd, fullArchive } from "./sizes.ts";

const [flag, text] = [{ type: "boolean" }, { type: "string" }] as const;
const options = {
  ...suiteOptions,
  main: flag,
  named: flag,
  "no-graphile": flag,
  cpu: flag,
  seconds: text,
  warm: text,
  rounds: text,
  profile: text,
};

const defaults = {
  whole: { rounds: 5, seconds: 20, warm: 5 },
  quick: { rounds: 1, seconds: 0.2, warm: 0.1 },
  cpu: { rounds: 1, seconds: 3, warm: 2 },
};

export async function runJobs(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options });
  const { quick, cpu, profile } = values;
  if (profile !== undefined && !cpu) throw new Error("--profile requires --cpu.");
  const numberOf = (name: keyof typeof defaults.whole) =>
    positive(name, values[name] ?? defaults[quick ? "quick" : cpu ? "cpu" : "whole"][name]);
  const plan: Plan = {
    rounds: numberOf("rounds"),
    seconds: numberOf("seconds"),
    warmSeconds: numberOf("warm"),
    scale: quick ? 0.01 : 1,
    withPeers: !values["no-peers"],
    withGraphile: !values["no-graphile"] && !values.named,
    named: values.named ? "plain" : undefined,
  };
  const chosen = values.only?.split(",") ?? (values.main ? mainShapes : undefined);
  if (cpu) return printCpu(chosen ?? ["stream"], plan, profile);
  if (describeStorage() !== "") console.error(`All sides sync every commit${describeStorage()}.`);
  const all = {
    ...Object.fromEntries(
      Object.entries(shapes).map(([name, shape]) => [name, () => compare(shape, plan)]),
    ),
    crowd: () => crowd(plan),
    archive: () => fullArchive(plan),
  };
  const wanted = chosen ?? Object.keys(all).filter((name) => quick || name !== "archive");
  await runMeasures(values.named ? "named-jobs" : "jobs", all, wanted);
}

async function printCpu(wanted: readonly string[], plan: Plan, profile: string | undefined) {
  checkOnly(wanted, Object.keys(shapes));
  for (const [name, shape] of Object.entries(shapes)) {
    if (!wanted.includes(name)) continue;
    console.log(await measureCpu(name, { ...shape, named: plan.named }, { ...plan, profile }));
  }
}
