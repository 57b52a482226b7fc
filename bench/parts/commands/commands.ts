/** Runs one short command per input, on all cores. The time is that of the entire shell line, as a user would type it. */
import { randomUUID } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { previousRelease } from "../../../test/released/releases.ts";
import { installPrevious } from "../../lib/release.ts";
import { figure, samplesOf, type Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { cores, startShell, type Shell } from "../../systems/shell.ts";

const spawnLoop = fileURLToPath(new URL("./spawn-loop.mjs", import.meta.url));
const parallel = `PARALLEL_HOME=$PWD parallel -j${cores}`;

const echoLines = (count: number) => ({
  Skein: `skein map --input 1..${count} -- /bin/echo {}`,
  "GNU parallel": `seq ${count} | ${parallel} /bin/echo {} | sort -n`,
  xargs: `seq ${count} | xargs -P ${cores} -n 1 /bin/echo | sort -n`,
  "`spawn` loop": `'${process.execPath}' '${spawnLoop}' ${count} ${cores}`,
});

const copyLines = () => ({
  Skein: "skein map --input 'in/*.txt' --out out --cache -- cp {} {out}/{/}",
  "GNU parallel": `ls in | ${parallel} cp in/{} out/{}`,
  xargs: `ls in | xargs -P ${cores} -I {} cp in/{} out/{}`,
});

export async function shortCommands(quick: boolean): Promise<Row[]> {
  const [rounds, count] = quick ? [1, 10] : [5, 1_000];
  await using open = new AsyncDisposableStack();
  const shell = await startShell(open);
  const last = await startShell(open, installPrevious(open).cli);
  const measure = async <Result>(
    linesOf: (count: number) => { Skein: string } & Record<string, string>,
    run: (shell: Shell, line: string, count: number) => Promise<Result>,
  ) => {
    const toolsOf = (inputs: number) => {
      const { Skein, ...others } = linesOf(inputs);
      const peers = Object.entries(others).map(
        ([name, line]) => [name, () => run(shell, line, inputs)] as const,
      );
      const skeins = {
        Skein: () => run(shell, Skein, inputs),
        [previousRelease]: () => run(last, Skein, inputs),
      };
      return { skeins, all: { ...skeins, ...Object.fromEntries(peers) } };
    };
    // The other tools have no server that stays warm, and need only their files in the page cache.
    await inTurns(1, toolsOf(count).skeins);
    await inTurns(1, toolsOf(count / 10).all);
    return inTurns(rounds, toolsOf(count).all);
  };
  const [echoes, copies] = [await measure(echoLines, echo), await measure(copyLines, copyTwice)];
  const row = (what: string, samples: Row["samples"]): Row => {
    return { what: `${what}, ${figure(count)} per round`, unit: "/s", samples };
  };
  const [first, rerun] = [
    samplesOf(copies, (one) => one.first),
    samplesOf(copies, (one) => one.rerun),
  ];
  return [
    row("short commands", echoes),
    row("tiny files, first run", first),
    row("tiny files, cached rerun", rerun),
  ];
}

/** Returns commands per second. */
async function echo(shell: Shell, line: string, count: number): Promise<number> {
  const { stdout, stderr, seconds } = await shell.run(line);
  const expected = Array.from({ length: count }, (_, i) => `${i + 1}\n`).join("");
  if (stdout === expected) return count / seconds;
  throw new Error(`"${line}" did not print each input once. ${stderr}`);
}

/** Returns files per second. The files have new contents, and the rerun must save all of them again. */
async function copyTwice(shell: Shell, line: string, count: number) {
  const [from, to] = [join(shell.dir, "in"), join(shell.dir, "out")];
  makeEmpty(from);
  for (let n = 0; n < count; n++) writeFileSync(join(from, `${n}.txt`), `${randomUUID()}\n`);
  const copy = async () => {
    makeEmpty(to);
    const { seconds } = await shell.run(line);
    for (const name of readdirSync(from)) {
      if (!readFileSync(join(from, name)).equals(readFileSync(join(to, name))))
        throw new Error(`"${line}" did not copy ${name} correctly.`);
    }
    return count / seconds;
  };
  return { first: await copy(), rerun: await copy() };
}

function makeEmpty(folder: string): void {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder);
}
