/** What environments and files add to the time of commands. */
import { inPairs } from "../pairs.ts";
import type { Row } from "../rows.ts";
import { installLine, ratioOf, startWorld } from "./world.ts";

export async function firstTask(rounds: number): Promise<Row> {
  const inNewWorld = (line: string) => async () => {
    await using world = await startWorld();
    // Otherwise this side would wait for the disk to write the other's files.
    await world.type("sync");
    return (await world.type(line)).seconds;
  };
  const pairs = await inPairs(
    rounds,
    inNewWorld("skein run --conda ffmpeg -- ffmpeg -version"),
    inNewWorld(`${installLine("ffmpeg")}; tools/bin/ffmpeg -version`),
  );
  const what = "the first ffmpeg task on a new worker ÷ running micromamba directly";
  return { what, goal: { atMost: 1.2 }, ...ratioOf(pairs) };
}

export async function readyEnvironment(rounds: number, count: number): Promise<Row> {
  await using world = await startWorld();
  const map = (more: string) => async () =>
    (await world.type(`skein map ${more} --input 1..${count} -- true {}`)).seconds;
  const [, ...pairs] = await inPairs(rounds + 1, map("--conda ffmpeg"), map(""));
  const what = `${count} × true in a ready conda environment ÷ without one`;
  return { what, goal: { atMost: 1.05 }, ...ratioOf(pairs) };
}

export async function smallFiles(rounds: number, count: number): Promise<Row> {
  await using world = await startWorld();
  let round = 0;
  const map = (more: string, target: string) => async () => {
    await world.type(`rm -rf in out; mkdir in out
      for n in $(seq ${count}); do echo ${round++}.$n > in/$n; done`);
    const { seconds } = await world.type(
      `skein map ${more} --input 'in/*' -- sh -c 'tr . : < "$0" > "$1"' {} ${target}/{/}`,
    );
    await world.type("cmp <(cat in/* | tr . :) <(cat out/*)");
    return seconds;
  };
  const pairs = await inPairs(rounds, map("--out out", "{out}"), map("--cwd $PWD", "out"));
  return {
    what: `${count} tiny files, sent and returned ÷ in a shared directory`,
    ...ratioOf(pairs),
  };
}
