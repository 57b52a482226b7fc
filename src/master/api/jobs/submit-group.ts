// POST /v1/jobs:submit: several submits in one request. An HTTP request costs more than deciding a small job, so a busy
// client batches its submits. Each member is decided like a single submit, and has the same body as that would. So its
// idempotency key finds the same job on either route (K8).

import { jobStateOf } from "../../../core/explain/job-status.ts";
import { SkeinError, toProblem } from "../../../protocol/errors.ts";
import type { AcceptedRecord } from "../../../protocol/wait-records.ts";
import { limits } from "../../../protocol/limits.ts";
import { areSplit } from "../../../protocol/own-fields.ts";
import type { answered, ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { JsonText } from "../http/handler.ts";
import { isFromOwnClient, statusOfRejections } from "../http/rejections.ts";
import { isObject } from "../http/validation.ts";
import { EndStream, linesOverHttp } from "./end-stream.ts";
import { readJob } from "./lookup.ts";
import { memberBearers } from "./member-task-tokens.ts";
import { readSubmit, toMemberBody, toSubmitBody, type SubmitBody } from "./submit-body.ts";
import type { AcceptedJob } from "./resuming/submit-resume.ts";
import { answerOf, submit, type Submission } from "./submit.ts";
import { jobView, viewOfRow } from "./view.ts";

/** Parses one member. It throws if the member is invalid. */
type Member = () => Submission;

/** A spec that members build on, and its JSON. */
interface Base {
  readonly spec: Readonly<Record<string, unknown>>;
  readonly text: string;
}

export async function handleSubmitJobs(
  context: ApiContext,
  call: Call<"submitJobs">,
): Promise<RouteResponse<"submitJobs">> {
  const members = membersOf(context, call);
  if (call.query.wait !== undefined) return answerWithRecords(context, members, call);
  const errors: (SkeinError | undefined)[] = members.map(() => undefined);
  const items = members.map(async (member, i) => {
    try {
      const { text } = await submit(context, member(), (job) => answerOf(context, job));
      return `{"job":${String(text)}}`;
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      errors[i] = error;
      return JSON.stringify({ problem: toProblem(error) });
    }
  });
  const text = `{"items":[${(await Promise.all(items)).join()}]}`;
  return new JsonText(text, statusOf(call, errors));
}

/** `refusals` has an element for each member. @throws SkeinError */
function statusOf(
  { request, body }: Call<"submitJobs">,
  refusals: readonly (SkeinError | undefined)[],
): number {
  const errors = refusals.filter((error) => error !== undefined);
  if (errors.length === 0) return 200;
  const items = refusals.map((error) => error && { problem: toProblem(error) });
  const [first] = body.submits ?? body.members ?? [];
  const isOwnClient = isFromOwnClient(request, first?.idempotencyKey);
  return statusOfRejections({ errors, items, isOwnClient });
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
async function answerWithRecords(
  context: ApiContext,
  members: readonly Member[],
  call: Call<"submitJobs">,
): Promise<typeof answered> {
  const { wait: ms = 0 } = call.query;
  const stream = new EndStream(context);
  const errors: (SkeinError | undefined)[] = members.map(() => undefined);
  const decided = members.map(async (read, member) => {
    try {
      const submission = read();
      await submit(context, submission, (accepted) =>
        withRecord(context, member, accepted, (record) => {
          stream.say(record);
          if (submission.waits && ms > 0) stream.follow(record.id);
        }),
      );
    } catch (error) {
      if (!(error instanceof SkeinError)) throw error;
      errors[member] = error;
      stream.say({ kind: "refused", member, problem: toProblem(error) });
    }
  });
  try {
    await Promise.all(decided);
    return await stream.answer(linesOverHttp(context, call.reply, statusOf(call, errors)), ms);
  } finally {
    stream.stop();
  }
}

/** Calls `say` at once, unless the member's key belongs to a retired job. */
function withRecord(
  context: ApiContext,
  member: number,
  { job: number, isNew, skipped }: AcceptedJob,
  say: (record: AcceptedRecord) => void,
): void | Promise<void> {
  const sayOf = ({ id, state, tasks }: Pick<AcceptedRecord, "id" | "state" | "tasks">) => {
    const record = { kind: "accepted", member, id, state, tasks } as const;
    say(isNew ? record : { ...record, isNew, ...(skipped && { skipped }) });
  };
  const job = context.master.loop.peek(({ jobs }) => jobs.get(number));
  if (!job) return readJob(context, number, jobView, viewOfRow).then(sayOf);
  sayOf({ id: job.id, state: jobStateOf(job), tasks: job.tasks.count });
}
