// GET /v1/attempt/hook: turns the input of a hook's job into its events (C9). That input only names the jobs that
// have ended, so their inputs and errors are stored once, and go when they are deleted.

import { z } from "zod";
import { attemptOver, runningJob } from "../../../core/flows/children.ts";
import { isHookJob } from "../../../core/hooks/fire.ts";
import { present } from "../../../core/invariants.ts";
import { isoTime } from "../../../lib/clock.ts";
import { parseForView } from "../../../values/decode.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hash } from "../../../protocol/fields.ts";
import type { HookEvent, JobHookEvent } from "../../../protocol/hooks/hook-event.ts";
import type { HookWorkView } from "../../../protocol/hooks/hook-routes.ts";
import { limits } from "../../../protocol/limits.ts";
import { isReferenceLine } from "../../../protocol/lines.ts";
import { lostWebhook, openWebhook } from "../../access/webhook-secrets.ts";
import { readState, toError } from "../../deciding/loop/propose.ts";
import type { Archive } from "../../storage/archive/archive.ts";
import { firstLine } from "../../storage/archive/error-message.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { parseBody, parseJson } from "../http/validation.ts";
import { outcomeError, outcomeReason } from "../jobs/outcome-json.ts";
import { viewOfRow } from "../jobs/view.ts";
import { inputLine } from "../tasks/view.ts";
import {
  hookInputSchema,
  type JobSeen,
  type Seen,
  type AlertSeen,
} from "../../records/hook-input.ts";
import { hasSpellings } from "../../../protocol/data/spellings.ts";

type EndedJob = JobHookEvent["job"];

export async function handleHookWork(
  context: ApiContext,
  call: Call<"hookWork">,
): Promise<HookWorkView> {
  const { archive, token } = context.master;
  const taskToken = present(call.bearer.taskToken, "the task token required by the route");
  call.reply.header("cache-control", "no-store");
  const { line, isWebhook, secrets } = await readState(context.master, (state) => {
    const job = runningJob(state, taskToken);
    if (!job) throw toError(attemptOver(taskToken));
    // A producer chooses inputs, and could otherwise make a task fetch the data of any job.
    if (!isHookJob(job))
      throw new SkeinError("invalid", `Job ${job.id} was not created by a hook.`);
    // Only the core makes jobs of this kind, so no user's code gets the secrets.
    const isWebhook = job.spec.code.kind === "webhook";
    const hook = isWebhook ? state.hooks.get(job.spec.hook ?? "") : undefined;
    const secrets = hook ? openWebhook(token, hook) : null;
    return { line: inputLine(job, taskToken.task), isWebhook, secrets };
  });
  const { skeinHook: hook, occurrences, id, counts } = parseBody(hookInputSchema, parseJson(line));
  if (!isWebhook) {
    const work = await workOfTask(archive, hook, occurrences[0]);
    if (work.storedInput) context.master.appPayloads.note(call.bearer.scope, [work.storedInput]);
    return work;
  }
  if (secrets === undefined) {
    throw new SkeinError("conflict", `Hook ${hook} cannot call its webhook. ${lostWebhook}`, {
      hint: "Set the hook again. The next attempt will use the new settings.",
    });
  }
  const events = await Promise.all(occurrences.map((one) => exampleOf(archive, hook, one)));
  return { events, webhook: { id, counts, ...(secrets ?? { url: null, secret: null }) } };
}

async function workOfTask(archive: Archive, hook: string, occurrence: Seen): Promise<HookWorkView> {
  if ("trouble" in occurrence) return { events: [alertEvent(hook, occurrence)] };
  const found = await findEnded(archive, occurrence);
  const lines = found && (await archive.inputs(found.number, found.task, 1));
  const { storedInput, inputJson, ...input } = inputIn(lines?.count ? lines.bytes : undefined);
  const event = jobEvent(hook, occurrence, { ...found?.facts, ...input });
  return {
    events: [event],
    ...(storedInput !== undefined && { storedInput }),
    ...(inputJson && { inputJson }),
  };
}

/** An event that leaves the cluster contains no input, labels or stack trace. */
async function exampleOf(archive: Archive, hook: string, occurrence: Seen): Promise<HookEvent> {
  if ("trouble" in occurrence) return alertEvent(hook, occurrence);
  // The notification matters most when the disk is full, so an archive error only omits the details.
  const found = await findEnded(archive, occurrence).catch(() => undefined);
  const { callerId, queue, reason, error } = found?.facts ?? {};
  const cut = (text: unknown) => firstLine(String(text)).slice(0, limits.webhookTextMax);
  const short = error && { name: cut(error.name), message: cut(error.message) };
  return jobEvent(hook, occurrence, { callerId, queue, reason, error: short });
}

/** The job, and the first of its tasks that ended as it did. Undefined if the archive no longer has the job. */
async function findEnded(archive: Archive, { job, type }: JobSeen) {
  const [row] = await archive.job(job);
  if (!row) return undefined;
  const { number } = row;
  const { callerId: ownId, queue, labels, undoOf } = viewOfRow(row);
  // An undo has no id of its own, and an alert must say whose work was not reversed.
  const [undone] = undoOf ? await archive.job(undoOf.job) : [];
  const callerId = undone ? viewOfRow(undone).callerId : ownId;
  const facts: Partial<EndedJob> = { callerId, queue, labels };
  if (type === "job.succeeded") return { number, task: 0, facts };
  const states = [type === "job.failed" ? "failed" : "cancelled"] as const;
  const task = (await archive.endedTasks(number, { states, limit: 1 })).tasks[0]?.task ?? 0;
  const { outcome } = await archive.task(number, task);
  const end = outcome && { reason: outcomeReason(outcome.code).name, error: outcomeError(outcome) };
  return { number, task, facts: { ...facts, ...end } };
}

const storedLine = z.object({ stored: z.object({ hash, size: z.number() }) });

function inputIn(
  line: Uint8Array | undefined,
): Pick<EndedJob, "input" | "omitted"> & { storedInput?: string; inputJson?: string } {
  if (!line) return { omitted: "gone" };
  try {
    if (!isReferenceLine(line)) {
      const json = Buffer.from(line).toString();
      return { input: parseForView(json), ...(hasSpellings(json) && { inputJson: json }) };
    }
    const { stored } = storedLine.parse(parseJson(line.subarray(1)));
    const isTooLarge = stored.size > limits.hookInputBytesMax;
    return isTooLarge ? { omitted: "too_large" } : { storedInput: stored.hash };
  } catch {
    // Masters accept inputs unread (K2), and this may be why the job has failed.
    return { omitted: "unreadable" };
  }
}

function jobEvent(
  hook: string,
  { type, wall, job: id, task }: JobSeen,
  facts: Partial<EndedJob>,
): HookEvent {
  return { type, hook, timestamp: isoTime(wall), job: { id, task, ...facts } };
}

function alertEvent(hook: string, { type, wall, trouble }: AlertSeen) {
  return {
    type,
    hook,
    timestamp: isoTime(wall),
    trouble: { ...trouble, since: isoTime(trouble.since) },
  };
}
