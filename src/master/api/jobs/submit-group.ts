// POST /v1/jobs:submit: several submits in one request. HTTP costs more than deciding a small job, so a busy
// client shares it. Each member is decided as if it had come alone, and has the body that it would have then. So
// its key finds the same job on either route (K8).

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { SkeinError, toProblem, type ErrorCode } from "../../../protocol/errors.ts";
import type { AcceptedLine } from "../../../protocol/job-lines.ts";
import { limits } from "../../../protocol/limits.ts";
import { areSplit } from "../../../protocol/own-fields.ts";
import type { answered, ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { JsonText } from "../http/handler.ts";
import { isObject } from "../http/validation.ts";
import { EndStream, linesOverHttp } from "./end-stream.ts";
import { seeJob } from "./lookup.ts";
import { memberBearers } from "./member-passes.ts";
import { readSubmit, toMemberBody, toSubmitBody, type SubmitBody } from "./submit-body.ts";
import type { AcceptedJob } from "./resuming/submit-resume.ts";
import { answerOf, submit, type Submission } from "./submit.ts";
import { jobView, viewOfRow } from "./view.ts";

/** Reads one member. It throws what is wrong with it. */
type Member = () => Submission;

/** A spec that members build on, and its JSON. */
interface Base {
  readonly spec: Readonly<Record<string, unknown>>;
  readonly text: string;
}

const ofCluster: ReadonlySet<ErrorCode> = new Set([
  "not_leading",
  "stalled",
  "outcome_unknown",
  "journal_full",
]);

/** Whether a refusal says nothing about the member that got it, so that the whole request should be repeated. */
export function isOfCluster({ code }: SkeinError): boolean {
  return ofCluster.has(code);
}

export async function handleSubmitJobs(
  context: ApiContext,
  call: Call<"submitJobs">,
): Promise<RouteResponse<"submitJobs">> {
  const members = membersOf(context, call);
  if (call.query.wait !== undefined) return answerWithLines(context, members, call);
  const items = members.map(async (member) => {
    try {
      const { text } = await submit(context, member(), (job) => answerOf(context, job));
      return `{"job":${String(text)}}`;
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      return JSON.stringify({ problem: toProblem(error) });
    }
  });
  return new JsonText(`{"items":[${(await Promise.all(items)).join()}]}`);
}

function membersOf(context: ApiContext, call: Call<"submitJobs">): Member[] {
  const { submits, specs = [], members = [] } = call.body;
  const { step } = call.query;
  const mayWait = call.query.wait !== undefined;
  if (submits) {
    const { bearer } = call;
    return submits.map(({ body, idempotencyKey, traceparent }) => () => {
      const bytes = Buffer.from(body);
      const { head, lines } = readSubmit(bytes, true, bearer.name);
      return { head, lines, bearer, bytes, idempotencyKey, traceparent, step, waits: mayWait };
    });
  }
  const bases = specs.map(checkBase);
  const bearerFor = memberBearers(context, call.bearer);
  return members.map((member) => () => {
    const { idempotencyKey, traceparent, waits = true } = member;
    const bearer = bearerFor(member.pass);
    const { head, lines, bytes } = readMember(bases[member.base], member, bearer.name);
    return {
      head,
      lines,
      bearer,
      bytes,
      idempotencyKey,
      traceparent,
      step,
      waits: mayWait && waits,
    };
  });
}

function checkBase(spec: unknown, i: number): Base {
  if (!isObject(spec)) throw new SkeinError("invalid", `The body: specs.${i} must be an object.`);
  const most = limits.groupSpecCharsMax;
  const text = JSON.stringify(spec);
  if (text.length <= most) return { spec, text };
  throw new SkeinError("too_large", `The body: specs.${i} has more than ${most} characters.`, {
    hint: "Submit its jobs with POST /v1/jobs.",
  });
}

function readMember(
  base: Base | undefined,
  { head = {}, lines: text }: { readonly head?: unknown; readonly lines: string },
  by: string,
): SubmitBody & Pick<Submission, "bytes"> {
  if (!base) throw new SkeinError("invalid", "This member's base is not a valid index into specs.");
  const own = isObject(head) ? (head["spec"] ?? {}) : undefined;
  if (!isObject(head) || !isObject(own))
    throw new SkeinError("invalid", "A member's head and spec must be objects.");
  const whole = { ...head, spec: { ...base.spec, ...own } };
  const bytes = Buffer.from(`${JSON.stringify(whole)}\n${text}`);
  const lines = bytes.subarray(bytes.indexOf(10) + 1);
  const isSplit = head["spec"] === own && areSplit(base.spec, own);
  const known = isSplit ? toMemberBody(base.text, head, lines, by) : undefined;
  return { bytes, head: (known ?? toSubmitBody(whole, lines, by)).head, lines };
}

/** The response begins when all members are decided, so that its position includes them all (L5). */
async function answerWithLines(
  context: ApiContext,
  members: readonly Member[],
  { query: { wait: ms = 0 }, reply }: Call<"submitJobs">,
): Promise<typeof answered> {
  const stream = new EndStream(context);
  const refusals: SkeinError[] = [];
  const decided = members.map(async (read, member) => {
    try {
      const submission = read();
      await submit(context, submission, (accepted) =>
        withLine(context, member, accepted, (line) => {
          stream.say(line);
          if (submission.waits && ms > 0) stream.follow(line.id);
        }),
      );
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      refusals.push(error);
      stream.say({ kind: "refused", member, problem: toProblem(error) });
    }
  });
  try {
    await Promise.all(decided);
    const refusal = refusals.length === members.length && refusals.find(isOfCluster);
    if (refusal) throw refusal;
    return await stream.answer(linesOverHttp(context, reply), ms);
  } finally {
    stream.stop();
  }
}

/** Calls `say` at once, unless the member's key belongs to a retired job. */
function withLine(
  context: ApiContext,
  member: number,
  { job: number, isNew, skipped }: AcceptedJob,
  say: (line: AcceptedLine) => void,
): void | Promise<void> {
  const sayOf = ({ id, state, tasks }: Pick<AcceptedLine, "id" | "state" | "tasks">) => {
    const line = { kind: "accepted", member, id, state, tasks } as const;
    say(isNew ? line : { ...line, isNew, ...(skipped && { skipped }) });
  };
  const job = context.master.loop.peek(({ jobs }) => jobs.get(number));
  if (!job) return seeJob(context, number, jobView, viewOfRow).then(sayOf);
  sayOf({ id: job.id, state: jobStateOf(job), tasks: job.tasks.count });
}
