/** Large results: how soon they are recorded, whether the next task runs beside them, and typed arrays. */
import { digest, make } from "../../test/fleet/data/spread-tasks.ts";
import { at, Said } from "../../test/faults/tools.ts";
import { Closer } from "../../src/lib/closer.ts";
import { startBothVersions } from "../first-version.ts";
import { figure, medianOf, type Row } from "../rows.ts";
import { mib, single, sizeText, startWorkers } from "./workers.ts";

export async function resultRecorded(size: number, rate: number): Promise<Row[]> {
  const copied = await secondsToRecord(size, { rate, machines: true });
  const linked = await secondsToRecord(size, { rate, machines: false });
  return [
    {
      what: `a result of ${sizeText(size)}, from return to record ÷ one transfer`,
      ...single((copied * rate) / size),
      goal: { atMost: 1.2 },
      note: `${figure(copied)} s at ${rate / 1e6} MB/s`,
    },
    { what: "the same on one machine, with links", ...single(linked, "s"), goal: { atMost: 2 } },
  ];
}

/** The task is a command, whose file is neither hashed nor synced before it returns. */
async function secondsToRecord(size: number, options: { rate: number; machines: boolean }) {
  await using workers = await startWorkers(1, options);
  const script = `head -c ${size} /dev/urandom > "$SKEIN_OUT/file"; date +%s%3N`;
  const run = new Said(["run", "--", "sh", "-c", script], at(workers.cluster));
  if ((await run.ended(240_000)) !== 0) throw new Error(run.stderr);
  return (Date.now() - Number.parseInt(run.stdout)) / 1_000;
}

export async function nearData(tasks: number): Promise<Row> {
  await using workers = await startWorkers(3);
  const { skein } = workers;
  const made = await skein.map(
    make,
    Array.from({ length: tasks }, () => mib),
  );
  const files = await made.results();
  const hashes = await (await skein.map(digest, made.outputs)).results();
  if (files.some(({ hash }, n) => hashes[n] !== hash)) throw new Error("a task read wrong bytes");
  const { received } = await workers.counters();
  return {
    what: "input bytes that were already on the worker, for paired jobs",
    ...single(100 * (1 - received / (tasks * mib)), "%"),
    goal: { atLeast: 95 },
    note: `${tasks} files with one copy on 4 workers; chance would give 25 %`,
  };
}

/** As JSON of 0.1.0, the full size comes close to the limit for a value, so the ratio uses a smaller one. */
export async function typedArray(size: number, fullSize: number): Promise<Row> {
  await using open = new Closer();
  const { today, before } = await startBothVersions(open);
  for (const desk of [today, before]) await desk("floats", 100_000);
  const samples: number[] = [];
  for (let round = 0; round < 3; round++) {
    samples.push((await before("floats", size / 4)) / (await today("floats", size / 4)));
  }
  return {
    what: "a Float32Array returned to the client, speed ÷ that of 0.1.0",
    ...medianOf(samples),
    unit: "×",
    goal: { atLeast: 20 },
    note: `scaled down to ${sizeText(size)}; ${sizeText(fullSize)} take ${figure(await today("floats", fullSize / 4))} ms`,
  };
}
