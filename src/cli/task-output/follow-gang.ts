// Streams the output of all members of a gang, round after round, until the gang ends.

import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { endReasons } from "../../protocol/model.ts";
import type { Cli } from "../invocation/cli.ts";
import { describeTaskError, taskError } from "../text/task-error.ts";
import type { Delivered } from "./cut-output.ts";
import { followAttemptBriefly, sayWhy, type TaskAddress, writeRecord } from "./follow-task.ts";
import { RankLines } from "./rank-lines.ts";
import { attentionNotice } from "./attention.ts";

const pollMsFirst = 10;
const pollMsMax = 250;
/** While the gang waits, the progress line says why, and is renewed this often. */
const whyEveryMs = 1_500;

/** Returns what it has delivered of the last round, by rank. */
export async function followGang(
  client: Client,
  job: string,
  cli: Cli,
  signal: AbortSignal,
): Promise<Delivered[]> {
  const noticeStuck = attentionNotice(cli);
  let delivered: Delivered[] = [];
  let shown = 0;
  let pollMs = pollMsFirst;
  let whyAt = performance.now() + whyEveryMs;
  for (;;) {
    const view = await client.job(job, { signal });
    const ranks = Array.from({ length: view.tasks }, (_, task) => ({ job, task }));
    if (shown < (view.gang?.round ?? 0)) {
      cli.progress("");
      if (shown > 0) cli.say(cli.err.dim(await restartText(client, ranks, shown, signal)));
      const round = ++shown;
      delivered = await Promise.all(
        ranks.map((rank) => followMember(client, rank, { round, size: view.tasks }, cli, signal)),
      );
      pollMs = pollMsFirst;
      whyAt = performance.now() + whyEveryMs;
      continue;
    }
    if (view.ended !== null || view.asks) cli.progress("");
    if (view.ended !== null) return delivered;
    noticeStuck((view.asks ?? view.parked) && view);
    if (!view.asks && performance.now() >= whyAt) {
      await sayWhy(client, { job, task: 0 }, cli, signal);
      whyAt = performance.now() + whyEveryMs;
    }
    await delay(pollMs, signal);
    pollMs = Math.min(pollMsMax, pollMs * 2);
  }
}

async function followMember(
  client: Client,
  member: TaskAddress,
  { round, size }: { readonly round: number; readonly size: number },
  cli: Cli,
  signal: AbortSignal,
): Promise<Delivered> {
  const lines = {
    stdout: new RankLines(member.task, size),
    stderr: new RankLines(member.task, size),
  };
  const delivered = await followAttemptBriefly(client, member, cli, {
    attempt: round,
    signal,
    write: ({ stream, bytes }) =>
      writeRecord({ stream, bytes: lines[stream].push(bytes) }, cli, { byLine: true }),
  });
  for (const stream of ["stdout", "stderr"] as const) {
    await writeRecord({ stream, bytes: lines[stream].end() }, cli, { byLine: true });
  }
  return delivered;
}

/** Names the member that ended a round. If no member was charged, the other members' failures are only side effects. */
async function restartText(
  client: Client,
  ranks: readonly TaskAddress[],
  round: number,
  signal: AbortSignal,
): Promise<string> {
  const tasks = await Promise.all(ranks.map(({ job, task }) => client.task(job, task, { signal })));
  const ends = tasks.flatMap(({ task, attempts }) =>
    attempts.filter(({ attempt }) => attempt === round).map((end) => ({ task, ...end })),
  );
  const cause =
    ends.find(({ charged }) => charged) ?? ends.find(({ reason }) => setbacks.has(reason ?? ""));
  const starts = `Round ${round + 1} is starting`;
  if (!cause) return `${starts}.`;
  const error = taskError(cause.error);
  const why = error ? describeTaskError(error, cause.reason) : setbacks.get(cause.reason ?? "");
  return `${starts}, because rank ${cause.task} on ${cause.worker} ended: ${why ?? cause.reason}`;
}

/** The end reasons that are not charged to a member, with their messages. */
const setbacks = new Map(
  Object.values(endReasons)
    .filter(({ state, retry, charged }) => state === "failed" && retry && !charged)
    .map(({ name, text }) => [name, text]),
);
