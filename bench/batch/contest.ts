/** Finds the peers of a batch, and runs them and Skein in turns. */
import { spawnSync } from "node:child_process";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";

export interface Plan {
  readonly rounds: number;
  readonly count: number;
  readonly withPeers: boolean;
}

export interface Contestant {
  readonly name: string;
  /** The name with the version, if that is known. */
  readonly version?: string;
  /** Runs that many tasks, and returns tasks per second. Throws if a result is wrong. */
  readonly rate: (count: number) => Promise<number>;
  /** The goal for Skein's rate ÷ this one's. */
  readonly goal?: Row["goal"];
}

const versionCommands = {
  "GNU parallel": ["parallel", "--version"],
  Dask: ["python3", "-c", "import distributed; print('Dask', distributed.__version__)"],
} as const;

/** Returns the peer's name and version. If it is missing, this explains how to install it. */
export function findPeer(name: keyof typeof versionCommands): string | undefined {
  const [program, ...args] = versionCommands[name];
  const { status, stdout } = spawnSync(program, args, { encoding: "utf8" });
  if (status === 0 && stdout.startsWith(name)) return stdout.split("\n")[0];
  console.error(
    `${name} cannot be measured, because it is not on the PATH. To install the peers:\n` +
      "  micromamba create -y -p ~/skein-peers -c conda-forge parallel distributed\n" +
      "  export PATH=~/skein-peers/bin:$PATH",
  );
  return undefined;
}

/** Returns Skein's rate, and the median of its ratios to each peer within a round. The order alternates. */
export async function contest(
  what: string,
  { rounds, count }: Plan,
  skein: Contestant["rate"],
  peers: readonly Contestant[],
): Promise<Row[]> {
  const own = { name: "Skein", rate: skein, rates: new Array<number>() };
  const others = peers.map((peer) => ({ ...peer, rates: new Array<number>() }));
  const all = [own, ...others];
  for (const { rate } of all) await rate(Math.ceil(count / 10));
  for (let round = 0; round < rounds; round++) {
    const order = round % 2 === 0 ? all : all.toReversed();
    for (const { rate, rates } of order) rates.push(await rate(count));
  }
  const ratios = others.map(({ name, version, goal, rates }): Row => {
    const ratio = medianOf(rates.map((rate, round) => (own.rates[round] ?? Number.NaN) / rate));
    const sides = [median(own.rates), median(rates)] as const;
    const note = `${ratio.note}; ${sides.map(figure).join(" and ")} per second${version ? `; ${version}` : ""}`;
    return { what: `${what} ÷ ${name}`, unit: "×", ...ratio, note, ...(goal && { goal }) };
  });
  const title = `${what}, ${count.toLocaleString("en-US")} per round`;
  const samples = Object.fromEntries(all.map(({ name, rates }) => [name, rates]));
  const measured = { what: title, unit: "/s", samples };
  return [{ what: title, unit: "/s", ...medianOf(own.rates), measured }, ...ratios];
}
