// skein job send, and the steps that skein job get shows.

import type { Command } from "commander";
import type { Client, JobView } from "../../client/index.ts";
import { checkPlain } from "../../client/named/plain-json.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { lacksRoute } from "../../protocol/old-messages.ts";
import type { StepView, WaitView } from "../../protocol/apps/step-views.ts";
import { shellWord } from "../../protocol/command-line.ts";
import { fromNow, shortId } from "../../protocol/text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { clusterOptions, described, jsonOption } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { table } from "../text/render.ts";
import type { Step } from "../text/wrap.ts";

const shownMax = 30;
const valueCharsMax = 60;

export function defineSend(send: Command, cli: Cli): void {
  const about =
    "Send an event to a job, which reads it with ctx.waitFor.\n" +
    "The exit code is 1 if it comes too late.";
  described(send, about, [
    "skein job send 4f2a approved",
    `skein job send 4f2a paid '{"cents": 1999}'`,
  ]);
  clusterOptions(
    jsonOption(send)
      .argument("<job>", "job id or a prefix of it, with /TASK if it has several tasks")
      .argument("<event>", "the name that the task waits for")
      .argument("[value]", "JSON or text (default: true)"),
  ).action(
    async (word: string, name: string, text: string | undefined, options: ClusterOptions) => {
      const [, prefix = word, task] = /^(.+)\/(\d+)$/.exec(word) ?? [];
      const id = jobArgument(prefix);
      const { oneInput } = await import("../inputs/one-input.ts");
      const body = {
        ...(text !== undefined && {
          value: oneInput(text, { isCommand: false, say: (notice) => cli.say(notice) }),
        }),
        ...(task !== undefined && { task: Number(task) }),
      };
      checkPlain(body.value, "The value");
      const client = await cli.client(options);
      const { outcome } = await client.sendEvent(id, name, body, { signal: cli.io.signal });
      if (outcome === "late") cli.exitCode = exitCodes.failed;
      if (options.json) return cli.json({ outcome });
      const { ok, warn } = cli.err.symbols;
      const [job, event] = [shortId(id), JSON.stringify(name)];
      const said = {
        accepted: `${ok} Job ${job} has the event ${event}.`,
        duplicate: `${warn} Job ${job} got the event ${event} before, and keeps its first value.`,
        late: `${warn} The event ${event} comes too late: the wait has timed out, or job ${job} has ended.`,
      };
      cli.sayNext(said[outcome], ["see", `skein job get ${job}`]);
    },
  );
}

/** The steps of a job that has one function task. An older master knows none. */
export async function stepsOfJob(
  job: JobView,
  client: Client,
  cli: Cli,
): Promise<readonly StepView[]> {
  if (job.tasks !== 1 || job.kind !== "function") return [];
  try {
    return (await client.steps?.(job.id, { signal: cli.io.signal }))?.items ?? [];
  } catch (error) {
    if (!(error instanceof SkeinError)) throw error;
    // The job itself is known, and people ask most when the archive is in trouble.
    if (!lacksRoute(error) && error.code !== "not_found")
      cli.say(`Its steps cannot be read: ${error.message}`);
    return [];
  }
}

/** What a suspended task waits for. */
export function waitsText(waits: readonly WaitView[], now: number): string {
  const words = { event: "the event", sleep: "the sleep", child: "the child of" };
  const texts = waits.map(({ name, kind, until }) => {
    const end = until === null ? "" : ` until ${until} (${fromNow(until, now)})`;
    return `${words[kind]} ${JSON.stringify(name)}${end}`;
  });
  return texts.join(", ");
}

export function sendSteps({ id, tasks, suspended }: JobView): readonly Step[] {
  const event = suspended?.waits.find(({ kind }) => kind === "event");
  const target = tasks > 1 ? `${shortId(id)}/${suspended?.task}` : shortId(id);
  return event ? [["send", `skein job send ${target} ${shellWord(event.name)}`]] : [];
}

/** The latest steps. The JSON of `skein job get` has all. */
export function stepsTable(steps: readonly StepView[], cli: Cli): string {
  const earlier = steps.length - shownMax;
  const rows = table<StepView>(
    [
      { title: "STEP", cell: ({ name }) => name, shrinks: true },
      { title: "KIND", cell: ({ kind }) => kind },
      { title: "STATE", cell: ({ state }) => state.replace("_", " ") },
      { title: "DETAIL", cell: detailOf, shrinks: true },
    ],
    steps.slice(-shownMax),
    cli.out,
  );
  return earlier > 0 ? `${rows}The first ${earlier} steps are left out. --json has all.\n` : rows;
}

function detailOf({ state, until, child, value, stored, error }: StepView): string {
  if (error) return cut(`${error.name}: ${error.message}`);
  if (stored) return `${stored.size} bytes, stored`;
  if (value !== undefined) return cut(JSON.stringify(value));
  if (child !== undefined) return `job ${shortId(child)}`;
  return until !== undefined && state === "waiting" ? `until ${until}` : "";
}

function cut(text: string): string {
  const [line = ""] = text.split("\n", 1);
  return line.length > valueCharsMax ? `${line.slice(0, valueCharsMax - 1)}…` : line;
}
