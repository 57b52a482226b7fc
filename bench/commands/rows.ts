/** The rows of the command line in the table of goals. */
import { cli, ProcessCluster } from "../../test/processes/process-cluster.ts";
import { figure, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { timeInTurns } from "./timing.ts";

const goals = { run: { atMost: 200 }, help: { atMost: 1.2 } } as const;

export async function commandRows(rounds: number): Promise<Row[]> {
  const rows = [await runRow(rounds), await helpRow("", process.env, rounds)];
  // This variable makes every Node process parse certificates, which flatters the ratio.
  const { NODE_EXTRA_CA_CERTS: certificates, ...plain } = process.env;
  if (certificates) rows.push(await helpRow(", without NODE_EXTRA_CA_CERTS", plain, rounds));
  return rows;
}

async function runRow(rounds: number): Promise<Row> {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
  const { skein, node } = await besideNode(["run", "--", "true"], env, rounds);
  return {
    what: "skein run -- true",
    value: median(skein),
    unit: "ms",
    goal: goals.run,
    note: `Node alone: ${figure(median(node))} ms`,
    samples: skein,
  };
}

async function helpRow(how: string, env: NodeJS.ProcessEnv, rounds: number): Promise<Row> {
  const { skein, node } = await besideNode(["--help"], env, rounds);
  const ratios = skein.map((ms, round) => ms / (node[round] ?? Number.NaN));
  return {
    what: `skein --help ÷ node -e 0${how}`,
    value: median(ratios),
    unit: "×",
    goal: goals.help,
    note: `${figure(median(skein))} ms and ${figure(median(node))} ms`,
    samples: ratios,
  };
}

async function besideNode(args: readonly string[], env: NodeJS.ProcessEnv, rounds: number) {
  const starts = [
    [cli, ...args],
    ["-e", "0"],
  ].map((argv) => ({ argv, env }));
  const times = await timeInTurns(starts, rounds);
  const [skein = [], node = []] = times.map((all) => all.map(({ ms }) => ms));
  return { skein, node };
}
