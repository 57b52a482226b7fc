/** Stores files in the cluster and fetches them again, beside copying them on the same disk. */
import { hasChosenRow } from "../lib/choice.ts";
import { bothVersions } from "../lib/release.ts";
import { samplesOf, type Row } from "../lib/rows.ts";
import { inTurns } from "../lib/turns.ts";
import { startShell, type Shell } from "../systems/shell.ts";

/** The lines that store the file or folder `in`, and that fetch it as `out`. */
type Lines = readonly [put: string, get: string];

const skein: Lines = ["skein data put in", "skein data get in out"];
const copy: Lines = ["cp -r in stored; sync -f stored", "cp -r stored out; sync out"];

const file = (size: string) => `head -c ${size} /dev/urandom > in`;
const folder = (files: number) =>
  `mkdir in; head -c ${files}kB /dev/urandom | split -a 4 -b 1kB - in/`;

export async function dataTransfers(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const sides: [name: string, Shell, Lines][] = [];
  for (const [name, { release }] of bothVersions(open)) {
    const shell = await startShell(open, release?.cli);
    sides.push([name, shell, skein]);
    if (release) sides.push(["`cp`", shell, copy]);
  }
  const inputs = {
    "1 kB": file("1kB"),
    "256 MiB": file(quick ? "1M" : "256M"),
    "5,000 files of 1 kB": folder(quick ? 10 : 5_000),
  };
  const rows: Row[] = [];
  for (const [what, create] of Object.entries(inputs)) {
    const [put, get] = [`\`data put\`, ${what}`, `\`data get\`, ${what}`];
    if (!hasChosenRow(put, get)) continue;
    const turns = sides.map(([name, shell, lines]) => [name, () => round(shell, create, lines)]);
    const rounds = await inTurns<Times>(quick ? 1 : 3, Object.fromEntries(turns));
    rows.push(
      { what: put, unit: "ms", samples: samplesOf(rounds, ({ putMs }) => putMs) },
      { what: get, unit: "ms", samples: samplesOf(rounds, ({ getMs }) => getMs) },
    );
  }
  return rows;
}

type Times = Awaited<ReturnType<typeof round>>;

/** Each round has new contents, because Skein stores equal ones only once. */
async function round(shell: Shell, create: string, [put, get]: Lines) {
  await shell.run(`${create}; sync -f in`);
  const putMs = 1_000 * (await shell.run(put)).seconds;
  const getMs = 1_000 * (await shell.run(get)).seconds;
  await shell.run("diff -r in out; rm -rf in stored out");
  return { putMs, getMs };
}
