/** Prints the table of a large backlog in docs/performance.md. It needs a build, and the right to create a cgroup. */
import { parseArgs } from "node:util";
import { conditionsOf } from "./conditions.ts";
import { figure } from "./lib/rows.ts";
import { tableOf } from "./pages.ts";
import { rowsOf } from "./parts/backlog/figures.ts";
import { inputBytesMin, shapes } from "./parts/backlog/jobs.ts";
import { engines, runBacklog, type Plan, type Run } from "./parts/backlog/run.ts";

const usage = `Usage: npx tsx bench/backlog.ts [OPTIONS]

Fills a backlog on a master under a cap on memory, kills the master, and checks that every job runs once.
The first three options take lists with commas. Each combination is one run, and one column of the table.

  --engine NAMES  ${engines.join(", ")} (default: both)
  --bytes SIZES   the size of each input (default: 200,4000)
  --shape NAMES   ${shapes.join(", ")} (default: plain)
  --jobs N        the size of the backlog (default: 250000)
  --until-full    stop filling once the master has refused jobs for a minute, or at --jobs
  --memory MIB    the cap (default: 512)
  --verbose       print the master's entire log`;

const inputBytesMax = 1e6;

try {
  await main();
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exitCode = 1;
}
// A client that is still connected must not keep the process alive.
process.exit();

async function main(): Promise<void> {
  const plans = readPlans();
  if (!plans) return console.log(usage);
  const needsPostgres = plans.some(({ engine }) => engine === "postgres");
  const { version, machine, peers } = conditionsOf(needsPostgres ? ["PostgreSQL"] : []);
  const runs: Run[] = [];
  try {
    for (const plan of plans) {
      console.error(`\n${titleOf(plan)} …`);
      runs.push(await runBacklog(plan));
    }
  } finally {
    // The runs before a failure took too long to discard.
    if (runs.length > 0) {
      console.log(`\n${[`Version ${version}`, machine, ...peers].join(", ")}\n`);
      console.log(tableOf(["what", ...plans.slice(0, runs.length).map(titleOf)], rowsOf(runs)));
    }
  }
}

/** Returns nothing for `--help`. */
function readPlans(): Plan[] | undefined {
  const flag = { type: "boolean", default: false } as const;
  const text = (fallback: string) => ({ type: "string", default: fallback }) as const;
  const { values } = parseArgs({
    options: {
      engine: text(engines.join()),
      bytes: text("200,4000"),
      shape: text("plain"),
      jobs: text("250000"),
      memory: text("512"),
      "until-full": flag,
      verbose: flag,
      help: { ...flag, short: "h" },
    },
  });
  if (values.help) return undefined;
  const common = {
    jobs: integerOf("jobs", values.jobs, 1, 1e7),
    memoryMib: integerOf("memory", values.memory, 1, 1e6),
    untilFull: values["until-full"],
    verbose: values.verbose,
  };
  const sizes = values.bytes
    .split(",")
    .map((one) => integerOf("bytes", one, inputBytesMin, inputBytesMax));
  return namesOf("engine", values.engine, engines).flatMap((engine) =>
    sizes.flatMap((bytes) =>
      namesOf("shape", values.shape, shapes).map((shape) => ({ ...common, engine, bytes, shape })),
    ),
  );
}

function integerOf(option: string, text: string, min: number, max: number): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= min && value <= max) return value;
  throw new Error(
    `--${option} takes an integer from ${figure(min)} to ${figure(max)}, not "${text}".`,
  );
}

function namesOf<Name extends string>(
  option: string,
  list: string,
  known: readonly Name[],
): Name[] {
  return list.split(",").map((given) => {
    const name = known.find((one) => one === given);
    if (name === undefined)
      throw new Error(`There is no ${option} "${given}". Choose from: ${known.join(", ")}.`);
    return name;
  });
}

function titleOf({ engine, bytes, shape }: Plan): string {
  const size = bytes < 1_000 ? `${bytes} bytes` : `${figure(bytes / 1_000)} kB`;
  return [
    engine === "sqlite" ? "SQLite" : "PostgreSQL",
    size,
    ...(shape === "plain" ? [] : [shape]),
  ].join(", ");
}
