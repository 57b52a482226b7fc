/**
 * The user program for the power failure tests: `tsx power-program.ts load|check <data directory> <notes>`.
 * The notes file is on a disk that does not lose power.
 *
 * `load` submits continuously, and records each acknowledged job and its results in the notes.
 * `check` waits for all jobs in the notes, and prints each one that has changed, followed by a summary.
 */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, type Skein } from "skein";
import { drawn } from "./power-tasks.ts";

interface Note {
  readonly job: string;
  readonly inputs: readonly number[];
  readonly results?: readonly string[];
}

const clients = 4;
const [mode, data = "", notes = ""] = process.argv.slice(2);
const token = readFileSync(join(data, "token"), "utf8").trim();
await using skein = await connect({ url: "http://127.0.0.1:7420", token });
if (mode === "load") await load(skein);
else await check(skein);

async function load(to: Skein): Promise<void> {
  const note = (line: Note) => appendFileSync(notes, `${JSON.stringify(line)}\n`);
  let last = 0;
  const client = async () => {
    for (;;) {
      const inputs = Array.from({ length: 1 + (last % 5) }, () => ++last);
      const job = await to.map(drawn, inputs);
      note({ job: job.id, inputs });
      note({ job: job.id, inputs, results: await job.results() });
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
}

async function check(from: Skein): Promise<void> {
  const lines = readFileSync(notes, "utf8").trimEnd().split("\n");
  // A job's second line, which has the results, replaces its first.
  const noted = new Map(lines.map((line) => JSON.parse(line) as Note).map((one) => [one.job, one]));
  const left = noted.values();
  let wrong = 0;
  const client = async () => {
    for (const { job, inputs, results } of left) {
      const now = await from.job<string>(job).results();
      const isOwn =
        now.length === inputs.length && inputs.every((n, at) => now[at]?.startsWith(`${n}:`));
      const isSame = results === undefined || String(results) === String(now);
      if (isOwn && isSame) continue;
      wrong++;
      console.log(JSON.stringify({ job, inputs, results, now }));
    }
  };
  await Promise.all(Array.from({ length: clients }, client));
  console.log(`${noted.size} jobs, ${wrong === 0 ? "all as they were" : `${wrong} wrong`}`);
}
