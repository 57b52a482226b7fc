// POST /v1/jobs:wait: waits for many jobs on one connection. Any master responds, with two exceptions. An attempt
// that waits for a child lends its cpu and memory (F5), which only the leader can decide. And only the leader knows
// which job has a caller's id.

import { randomUUID } from "node:crypto";
import { present } from "../../../core/invariants.ts";
import { may } from "../../../protocol/access/may.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import { isFull, SkeinError, toProblem } from "../../../protocol/errors.ts";
import type { DroppedRecord, NamedWait } from "../../../protocol/wait-records.ts";
import { linkHeader } from "../../../protocol/routes/link.ts";
import { requireAccess, type Bearer } from "../../access/bearer.ts";
import { propose, toError } from "../../deciding/loop/propose.ts";
import type { answered, ApiContext, Call, LinkedCall, LinkedHandler } from "../http/handler.ts";
import { EndStream, linesOverHttp } from "./end-stream.ts";
import { memberBearers } from "./member-task-tokens.ts";
import { isOfCluster } from "../http/rejections.ts";
import { requireInScope } from "./app-scope.ts";

type Entry = Call<"waitJobs">["body"]["jobs"][number];
type NamedEntry = Extract<Entry, { task: string }>;
type FindNamed = (
  context: ApiContext,
  bearer: Bearer,
  waits: readonly NamedWait[],
) => Promise<(stream: EndStream) => void>;

export function handleWaitJobs(findNamed: FindNamed): LinkedHandler<"waitJobs"> {
  /** By the name of their newest response. Only its reader knows that name. */
  const streams = new Map<string, EndStream>();
  return async (context, call) => {
    const { body, query, reply } = call;
    const streamLines = call.streamLines ?? linesOverHttp(context, present(reply, "a reply"));
    const named = body.jobs.filter(isNamed);
    const jobs = named.length < body.jobs.length ? await admitted(context, call) : [];
    const followNamed = named.length > 0 ? await findNamed(context, call.bearer, named) : undefined;
    // A process that only awaits results gets a link too. Other waits also go to standbys, which serve none.
    if (followNamed) reply?.raw.setHeader(linkHeader, "1");
    const name = randomUUID();
    const open = () => {
      const earlier = streams.get(body.takeOver ?? "");
      streams.delete(body.takeOver ?? "");
      const stream = earlier?.mayTakeOver(named) ? earlier : new EndStream(context);
      streams.set(name, stream);
      for (const job of jobs) {
        if (typeof job === "string") stream.follow(job);
        else stream.say(job);
      }
      followNamed?.(stream);
      const first = { kind: "opened", stream: name, tookOver: stream === earlier } as const;
      return stream.answer(streamLines, query.wait ?? 0, first);
    };
    // The state is durable inside the second callback.
    return new Promise<typeof answered>((resolve) =>
      context.master.loop.read(
        () => {},
        () => resolve(open()),
      ),
    ).finally(() => streams.delete(name));
  };
}

function isNamed(job: Entry): job is NamedEntry {
  return typeof job !== "string" && "task" in job;
}

/** Returns each job id, or the reason that its caller may not wait for it. */
async function admitted(
  context: ApiContext,
  { bearer, body }: LinkedCall<"waitJobs">,
): Promise<readonly (string | DroppedRecord)[]> {
  const jobs = body.jobs.filter((job): job is Exclude<Entry, NamedEntry> => !isNamed(job));
  requireAccess(bearer, { may: may.viewOwn, act: "wait for a job by its job id" });
  if (!bearer.taskToken && !bearer.scope && jobs.every((job) => typeof job === "string"))
    return jobs;
  const { master } = context;
  const bearerFor = memberBearers(context, bearer);
  const all = jobs.map(async (one): Promise<string | DroppedRecord> => {
    const { job: id, pass: given } = typeof one === "string" ? { job: one, pass: undefined } : one;
    try {
      const { taskToken, scope } = bearerFor(given);
      if (scope) await requireInScope(context, scope, id);
      const child = master.loop.peek(({ jobNumbers }) => jobNumbers.get(id) ?? 0);
      if (taskToken) await proposeWait(context, taskToken, child);
      return id;
    } catch (error) {
      if (!(error instanceof SkeinError) || isOfCluster(error) || isFull(error)) throw error;
      return { kind: "dropped", id, problem: toProblem(error) };
    }
  });
  return Promise.all(all);
}

/** Announces an attempt's wait for a job, and returns whether the attempt sleeps. */
export async function proposeWait(
  { master }: ApiContext,
  taskToken: TaskTokenClaims,
  child: number,
): Promise<boolean> {
  const { asleep } = await propose(master, { kind: "wait", ...taskToken, child });
  const verdict = master.loop.peek((state) => {
    // The state already shows a wait for a child.
    const isOwn = state.jobs
      .get(taskToken.job)
      ?.flow?.families.get(taskToken.task)
      ?.waits.has(child);
    return isOwn ? undefined : master.waits.report(taskToken, child);
  });
  if (typeof verdict === "object") throw toError(verdict);
  return asleep;
}
