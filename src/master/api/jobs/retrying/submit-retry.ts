// Submits a planned retry. A large one is submitted in parts and then closed.

import type { SubmitRequest } from "../../../../core/jobs/create.ts";
import type { Submitted } from "../../../../core/jobs/submit.ts";
import type { Request } from "../../../../core/machine.ts";
import { limits } from "../../../../protocol/limits.ts";
import { propose, readState, toError, type Accepted } from "../../../deciding/loop/propose.ts";
import type { Sequence } from "../../../deciding/loop/sequence.ts";
import type { Master } from "../../../wiring/parts.ts";
import type { ApiContext } from "../../http/handler.ts";
import { requestSubmit, resolveAfter } from "../dependencies.ts";
import { checkNotDeleted } from "../lookup.ts";
import { securePayloads } from "../named-payloads.ts";
import { inputFieldsOf, withStoredFields } from "../stored-fields.ts";
import { piecesOf } from "../submit-body.ts";
import { partsOf, type RetryPart } from "../../../retries/parts.ts";
import { plannedSpec, type RetryPlan } from "../../../retries/plan.ts";

/** The most parts sent with the submit. Those of ordinary size fit easily into one batch. */
const partsAtOnce = 4;

export type RetrySubmit = Omit<SubmitRequest & Request, "open" | "parts" | "archived">;

/** Lets retries be planned concurrently, and still reach the loop in order. */
export interface OrderTicket {
  /** Resolves when each earlier retry is in the loop's inbox, or has failed. Its value is their first blocker. */
  readonly reached: Promise<Error | undefined>;
  /** All later retries fail with `blocker`. */
  readonly leave: (blocker?: Error) => void;
  /** Stops the later retries that are already in the inbox when this one is refused. */
  readonly sequence: Sequence;
}

/** The plan supplies the inputs, the dependencies and the origin, and `request` all the rest. */
export async function submitRetry(
  context: ApiContext,
  plan: RetryPlan,
  request: RetrySubmit,
  ticket?: OrderTicket,
): Promise<Accepted<Submitted>> {
  const { master } = context;
  const { source } = plan;
  const { code, environment } = request.spec;
  const pieces = piecesOf(request.spec);
  const files = code.kind === "function" ? [code.bundle, ...pieces] : pieces;
  if (files.length > 0)
    await securePayloads(master, files, { code, environment, retryOf: source.id });
  const first = await firstOf(partsOf(master, plan, pieces));
  // Drop task-by-task dependencies: the tasks are renumbered, and their upstream tasks have ended.
  const whole = source.spec.after.filter(({ mode }) => mode === "all");
  // A dependency that was pruned from the archive has ended too.
  const { after, archived } = await resolveAfter(context, whole, "leave out");
  for (const part of first.items) if (namesPayloads(part)) await secure(master, plan, part);
  const parts = await withFields(master, request.spec, first.items);
  // The core does not know a job that has gone meanwhile. Its retry would lack the steps, and keep deleted data.
  await checkNotDeleted(context, source.number);
  // If this master fails between two parts, the retry must not succeed without the rest.
  const ifClientGone = first.done ? request.spec.ifClientGone : "cancel";
  const spec = { ...plannedSpec(request.spec, plan), after, ifClientGone };
  const replaces = [source.number, ...(request.replaces ?? [])];
  const decision = { ...request, replaces, spec, open: !first.done, parts, archived };
  const bytes = first.items.reduce((sum, { size }) => sum + size, JSON.stringify(spec).length);
  const blocker = ticket && (await ticket.reached);
  if (blocker) throw blocker;
  const answer = await new Promise<Submitted>((resolve) => {
    requestSubmit(context, decision, bytes, resolve, ticket?.sequence);
    ticket?.leave();
  });
  if (!answer.ok) throw toError(answer);
  if (!first.done && !answer.skipped) await addRest(context, plan, answer.job, first);
  return answer;
}

/** A stored input may have the costs of limits, or the key that the task has declared since the job was created (S17). */
async function withFields(master: Master, spec: RetrySubmit["spec"], parts: FirstParts["items"]) {
  const isUnkeyed = !spec.concurrency && spec.code.kind === "app";
  const defined = master.loop.peek(
    ({ definitions }) => definitions.get(spec.task)?.task.keysFrom?.key,
  );
  const keysFrom = isUnkeyed && defined ? { key: defined } : undefined;
  const fields = inputFieldsOf(master, keysFrom === spec.keysFrom ? spec : { ...spec, keysFrom });
  if (fields.length === 0) return parts;
  return Promise.all(parts.map(async (part) => withStoredFields(master, fields, part)));
}

/** Completes a retry that an earlier request has left open. */
export async function resumeRetry(
  context: ApiContext,
  plan: RetryPlan,
  job: Pick<RetryPlan["source"], "number" | "spec">,
): Promise<void> {
  const first = await firstOf(partsOf(context.master, plan, piecesOf(job.spec)));
  await addRest(context, plan, job.number, first);
}

interface FirstParts {
  readonly items: readonly RetryPart[];
  readonly done: boolean;
  readonly rest?: AsyncIterable<RetryPart>;
}

/** The records of a task with thousands of children make a part larger than usual, and then fewer parts fit. */
async function firstOf(parts: AsyncGenerator<RetryPart>): Promise<FirstParts> {
  const items: RetryPart[] = [];
  let room = partsAtOnce * limits.partBytesMax;
  while (items.length < partsAtOnce) {
    const { done, value } = await parts.next();
    if (done) return { items, done: true, rest: parts };
    room -= value.size;
    if (room < 0 && items.length > 0) return { items, done: false, rest: prepend(value, parts) };
    items.push(value);
  }
  return { items, done: false, rest: parts };
}

async function* prepend(first: RetryPart, rest: AsyncIterable<RetryPart>) {
  yield first;
  yield* rest;
}

async function addRest(
  context: ApiContext,
  plan: RetryPlan,
  job: number,
  { items, rest }: FirstParts,
): Promise<void> {
  const { master } = context;
  // The key may belong to an earlier retry that is already closed.
  if (!(await readState(master, ({ jobs }) => jobs.get(job)?.open))) return;
  let part = items.length;
  context.watch.opened(job);
  const fields = inputFieldsOf(master, { ...plan.source.spec, keysFrom: undefined });
  for await (const given of rest ?? []) {
    await secure(master, plan, given);
    const input = await withStoredFields(master, fields, given);
    await propose(master, { kind: "part", job, part: part++, input }, given.size + 256);
    context.watch.touch(job);
  }
  await propose(master, { kind: "close", job, parts: part, confirmsInputs: true });
}

function namesPayloads({ payloads, steps = [] }: RetryPart): boolean {
  return payloads.length > 0 || steps.length > 0;
}

async function secure(master: Master, { source }: RetryPlan, part: RetryPart): Promise<void> {
  const { id: retryOf, spec } = source;
  await securePayloads(master, part.payloads, {
    lines: part.bytes,
    retryOf,
    scratch: spec.scratch,
  });
  await securePayloads(master, part.steps?.flatMap(({ payloads }) => payloads) ?? [], { retryOf });
}
