// Makes the list of limits from the values and comments in the source.

import { readdirSync, readFileSync } from "node:fs";
import * as columns from "../../src/core/columns.ts";
import { limits } from "../../src/protocol/limits.ts";
import { pastLimits } from "../../src/protocol/limits/past.ts";
import { blocks, code, oneLine, page, table } from "./markdown.ts";

export interface Limit {
  readonly section: string;
  readonly name: string;
  readonly value: number;
  readonly purpose: string;
  readonly reached: string;
  readonly isForUsers: boolean;
}

const source = "src/protocol/limits";
const folder = new URL(`../../${source}/`, import.meta.url);
const values: Readonly<Record<string, number>> = { ...limits, ...pastLimits };

/** Throws if a limit's comment does not say what happens when it is reached. */
export function readLimits(): Limit[] {
  const text = readdirSync(folder)
    .map((file) => readFileSync(new URL(file, folder), "utf8"))
    .join("");
  const pieces = /^ {2}(?:\/\/ (.+)|(?:\/\*\*([^]*?)\*\/\n {2})?(\w+):)/gm;
  const found: Limit[] = [];
  let section = "";
  for (const [, heading, comment = "", name = ""] of text.matchAll(pieces)) {
    section = heading ?? section;
    if (heading) continue;
    const words = oneLine(comment.replaceAll(/^ *\*/gm, ""));
    const [, purpose, reached, user] = /^(.+?) @reached (.+?)( @user)?$/.exec(words) ?? [];
    const value = values[name];
    if (!purpose || !reached || value === undefined)
      throw new Error(`The limit ${name} needs a comment with its reason and a line "@reached …".`);
    found.push({ section, name, value, purpose, reached, isForUsers: user !== undefined });
  }
  const names = Object.keys(values);
  return found.sort((a, b) => names.indexOf(a.name) - names.indexOf(b.name));
}

export function limitsPage(all: readonly Limit[]): string {
  return page(
    "Limits",
    source,
    `These are the limits that you can reach when you use or operate Skein. A maximum or minimum is itself allowed.
Nothing is truncated silently. A rejected request gets an [error](errors.md) that explains what to do and, where applicable, when to retry.`,
    sections(all.filter(({ isForUsers }) => isForUsers)),
    "## Queues",
    `A queue has no limits until you set them with \`skein queue set\`. While \`--queued-max\` or more tasks wait, a submit or a part of its
inputs is rejected with \`queue_full\`, and can be retried after 5 s. The last accepted request may exceed the limit. The SDK's \`map\` and
[running tasks](enqueuing.md#waiting-for-room) wait for room indefinitely.`,
    memoryPerTask(),
  );
}

function sections(some: readonly Limit[]): string {
  const head = ["limit", "value", "description", "past the limit"];
  const rowOf = (limit: Limit) => [
    code(limit.name),
    valueText(limit),
    limit.purpose,
    limit.reached,
  ];
  return blocks(
    ...[...new Set(some.map(({ section }) => section))].flatMap((title) => [
      `## ${title}`,
      table(head, some.filter(({ section }) => section === title).map(rowOf)),
    ]),
  );
}

const grouped = (value: number): string => value.toLocaleString("en-US");

/** A limit's name tells its unit. */
function valueText({ name, value }: Limit): string {
  if (/Ms(Max|Min)?$/.test(name)) return timeText(value);
  if (/Bytes(Max|Min)?$/.test(name))
    return value % 2 ** 20 === 0 ? `${grouped(value / 2 ** 20)} MiB` : `${value / 1024} KiB`;
  return /(Share|At)$/.test(name) || value < 1 ? `${grouped(value * 100)} %` : grouped(value);
}

function timeText(ms: number): string {
  if (ms > 86_400_000 && ms % 86_400_000 === 0) return `${grouped(ms / 86_400_000)} days`;
  if (ms >= 3_600_000 && ms % 1_800_000 === 0) return `${ms / 3_600_000} h`;
  if (ms > 60_000 && ms % 30_000 === 0) return `${ms / 60_000} min`;
  return ms >= 1_000 ? `${grouped(ms / 1_000)} s` : `${ms} ms`;
}

function memoryPerTask(): string {
  const { stateBytesPerTask: state, offsetBytesPerTask: offset, runBytesPerTask: run } = columns;
  return blocks(
    "## Memory per task",
    `In a large backlog, a job that only waits is [on disk](sizing.md#packed-jobs) with its input, and takes [far less memory](sizing.md#memory)
than this section says. In any other job, a task is a row in the job's columns. In addition to its input, it takes this much memory on a master:`,
    table(
      ["task", "bytes", "contents"],
      [
        ["queued", `${state + offset}`, "its state, and where its input begins"],
        [
          "running, or queued in a job that has run",
          `${state + offset + run}`,
          "also its attempt, worker, fence, time, failures and end reason",
        ],
        ["finished", `${state + run}`, "the columns; the input is dropped with its part"],
        ["retired", "0", "nothing, because it is archived"],
      ],
    ),
    `- A job costs ${columns.bytesPerLeanJob} bytes and its labels, and ${columns.bytesPerRun} more from its first attempt on. Jobs share their spec. Settings of its own, such as a concurrency key, a unique name, a parent or \`after\`, add ${columns.bytesPerRareFields}.
- A part of its inputs costs ${columns.bytesPerPart} bytes, plus ${columns.bytesPerInput} while its lines are in memory, unless it is one short line.
- A stored payload costs ${columns.bytesPerPayload} bytes, plus ${columns.bytesPerUse} for each job that references it, until that job is removed from the archive.
- A result costs nothing, because it goes to the archive as soon as it is recorded.`,
    `The leader adds the index of the jobs on disk, idempotency keys, concurrency keys, tenants, timers and queues, and counts every task in memory
as if its job had run. It compares the total with
[the state limit](sizing.md#memory) before each submit and part. The columns of a job that arrives in parts grow by
doubling, so they may have capacity for twice its tasks. A cancelled task that still holds its worker's resources counts as finished.`,
  );
}
