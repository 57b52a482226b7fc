/**
 * `npm run bench -- commands [--rounds N]`
 *
 * Times CLI commands from process start to exit, next to `node -e 0` as a baseline. The commands take turns,
 * so other load on the machine affects them equally. On a busy machine, trust CPU time over elapsed time.
 * Timings are never asserted; src/cli/compiled.test.ts checks what a command loads at startup.
 *
 * Not measured: a network, a terminal, a shell, or a cold disk cache.
 */
import { loadavg } from "node:os";
import { parseArgs } from "node:util";
import { cli, ProcessCluster } from "../../test/processes/process-cluster.ts";
import { describeMachine } from "../machine.ts";
import { median, percentile } from "../statistics.ts";
import { noop } from "../tasks.ts";
import { timeInTurns, type Spent } from "./timing.ts";

const targets = { helpMs: 120, readMs: 200 } as const;
const tasks = 1_000;

interface Command {
  readonly what: string;
  readonly argv: readonly string[];
  readonly targetMs?: number;
}

export async function runCommands(args: readonly string[]): Promise<void> {
  const rounds = { type: "string", default: "20" } as const;
  const { values } = parseArgs({ args: [...args], options: { rounds } });
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using skein = await cluster.connect();
  const job = await skein.map(
    noop,
    Array.from({ length: tasks }, (_, i) => i),
  );
  await job.results();
  const read = (line: string): Command => {
    return { what: `skein ${line}`, argv: [cli, ...line.split(" ")], targetMs: targets.readMs };
  };
  const short = job.id.slice(0, 8);
  const commands: readonly Command[] = [
    { what: "node -e 0", argv: ["-e", "0"] },
    { what: "skein --help", argv: [cli, "--help"], targetMs: targets.helpMs },
    read("status"),
    read("job list"),
    read(`job get ${short}`),
    read(`task list ${short}`),
    read(`task get ${short}/7`),
    read(`why ${short}/7`),
    read("worker list"),
    read("queue list"),
    read("events"),
  ];
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const starts = commands.map(({ argv }) => ({ argv, env }));
  const times = await timeInTurns(starts, Number(values.rounds));
  console.log(formatReport(commands, times));
}

function formatReport(commands: readonly Command[], times: readonly (readonly Spent[])[]): string {
  const msOf = (i: number) => (times[i] ?? []).map(({ ms }) => ms);
  const nothing = median(msOf(0));
  const rows = commands.map(({ what, targetMs }, i) => {
    const all = msOf(i);
    const cpu = (times[i] ?? []).reduce((sum, { cpuMs }) => sum + cpuMs, 0) / all.length;
    const p95 = percentile(all, 0.95);
    const target = targetMs === undefined ? "" : `${targetMs}${p95 <= targetMs ? ", met" : ""}`;
    const ratio = (median(all) / nothing).toFixed(1);
    // Ids differ from run to run.
    const name = what.replace(/ [0-9a-f]{8}/, " JOB");
    return [name, ...[median(all), p95].map((ms) => ms.toFixed(0)), ratio, cpu.toFixed(0), target];
  });
  const line = (cells: readonly string[]) => `| ${cells.join(" | ")} |`;
  const head = ["command", "median, ms", "p95, ms", "× node -e 0", "CPU, ms", "p95 target"];
  return [
    `Measured by \`npm run bench -- commands\` on ${new Date().toISOString().slice(0, 10)}, ${times[0]?.length ?? 0} ` +
      `interleaved rounds. Machine: ${describeMachine()}, load average ${(loadavg()[0] ?? 0).toFixed(1)}.`,
    "",
    line(head),
    line(head.map(() => "---")),
    ...rows.map(line),
  ].join("\n");
}
