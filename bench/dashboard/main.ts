/**
 * `npm run bench -- dashboard [--jobs N] [--tasks N] [--workers N] [--rounds N] [--seed N] [--profile PATH]
 * [--filled DIR] [--only ROUTE,…] [--no-browser]`
 *
 * Measures a large, busy master as the dashboard sees it: response times, event stream traffic and, if
 * Chromium is installed, the page itself. Timings are never asserted.
 *
 * `npm run bench -- dashboard --app [--quick]` measures the pages of an application instead (app-pages.ts).
 *
 * Not measured: a network, several masters, logs, or concurrent requests.
 */
import { parseArgs } from "node:util";
import { randomFrom } from "../random.ts";
import { runAppPages } from "./app-pages.ts";
import { askAll } from "./asking.ts";
import { browse } from "./browser.ts";
import { formatReport, makeReport } from "./report.ts";
import { forgotten, requestsOf } from "./requests.ts";
import { view } from "./viewers.ts";
import { startWorld } from "./world.ts";

const wholeSize = { jobs: 10_000, tasks: 1_000_000, workers: 1_000 };
const log = (line: string): void => console.error(line);
const viewSeconds = 15;

export async function runDashboard(args: readonly string[]): Promise<void> {
  if (args.includes("--app")) return runAppPages(args.filter((one) => one !== "--app"));
  const { values } = parseArgs({
    args: [...args],
    options: {
      jobs: { type: "string", default: String(wholeSize.jobs) },
      tasks: { type: "string", default: String(wholeSize.tasks) },
      workers: { type: "string", default: String(wholeSize.workers) },
      rounds: { type: "string", default: "200" },
      seed: { type: "string", default: "1" },
      profile: { type: "string" },
      filled: { type: "string" },
      only: { type: "string" },
      "no-browser": { type: "boolean", default: false },
    },
  });
  const began = performance.now();
  const [jobs, tasks, workers] = [values.jobs, values.tasks, values.workers].map(Number);
  const size = {
    jobs: jobs ?? 0,
    tasks: tasks ?? 0,
    workers: workers ?? 0,
    seed: Number(values.seed),
  };
  log(`dashboard: ${JSON.stringify(size)}`);
  await using world = await startWorld({
    size,
    profile: values.profile,
    filled: values.filled,
    log,
  });
  const only = values.only?.split(",");
  const all = requestsOf(world.jobs, size.workers);
  const without = forgotten(all);
  if (without.length > 0)
    throw new Error(`GET routes that the benchmark does not cover: ${without.join(", ")}`);
  const requests = all.filter(({ route }) => only?.includes(route) ?? true);
  const { url, token } = world.cluster;
  const rounds = Number(values.rounds);
  log(`  sending ${requests.length} requests, ${rounds} times each …`);
  await world.look();
  const random = randomFrom(size.seed);
  const ask = (times: number) => askAll({ url, token, requests, rounds: times, random });
  const answers = await ask(rounds);
  const master = await world.look();
  // Profile separately, because profiling slows the master down.
  if (values.profile !== undefined) await world.profiled(() => ask(Math.ceil(rounds / 4)));
  log("  viewers …");
  const viewing = only
    ? []
    : [await view(world, 1, viewSeconds), await view(world, 100, viewSeconds)];
  const page =
    only || values["no-browser"] ? { skipped: "not requested" } : await browse(world, log);
  const report = makeReport({ size, rounds, answers, master, viewing, page, began });
  console.log(`\n${formatReport(report)}\n`);
}
