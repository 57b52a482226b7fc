// Decides whether an enqueue whose id has a job is a duplicate or a conflict (I26). It compares the call with what is
// stored anyway, so a new job pays nothing for it, and jobs of earlier releases are compared too.

import { inputsOf } from "../../../core/parts.ts";
import type { Job, JobSettings } from "../../../core/state.ts";
import { areOfDifferentTenants } from "../../../core/tenancy/shared-names.ts";
import { jobsOfMessage } from "../../../core/topics/message-jobs.ts";
import { mapLimited } from "../../../lib/map-limited.ts";
import type { TaskTokenClaims } from "../../../protocol/access/token.ts";
import { IdConflict, isTimeOf, type Difference } from "../../../protocol/apps/id-conflict.ts";
import { impliedTenant, tenantIn } from "../../../protocol/apps/input-keys.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { outboxName } from "../../../protocol/model/cluster.ts";
import type { EnqueuedView } from "../../../protocol/routes/enqueue-routes.ts";
import { decodeJob, type JobJson } from "../../storage/archive/job-json.ts";
import type { ApiContext } from "../http/handler.ts";
import { callOfCause, type Member } from "./members.ts";
import { isSameWithin, jsonIn, unreadable } from "./stored-json.ts";

export interface Repeat {
  readonly member: Member;
  /** The answer if it is a duplicate. */
  readonly found: EnqueuedView;
  /** Whether an earlier try of this request has created the job with this `jobId`. */
  readonly hasCreated: (jobId: string) => boolean;
}

type KnownJob = Pick<Job, "number" | "id"> & { readonly spec: JobSettings };

/** Each may hold a large input in memory. */
const repeatsAtOnce = 16;
const utf8 = new TextDecoder();

/** Returns the answer for each repeat. The task token identifies the attempt that has sent them. */
export async function judgeRepeats(
  context: ApiContext,
  repeats: readonly Repeat[],
  taskToken: TaskTokenClaims | undefined,
): Promise<(EnqueuedView | SkeinError)[]> {
  const judge = async (repeat: Repeat) => {
    const { member, found } = repeat;
    try {
      const difference = await differenceOf(context, repeat, taskToken);
      return difference ? new IdConflict({ task: member.task, id: found.id }, difference) : found;
    } catch (error) {
      return error instanceof SkeinError ? error : unreadable(error);
    }
  };
  return mapLimited(repeats, judge, repeatsAtOnce);
}

/** Whether two members of a request with one id ask for exactly the same. */
export function isSameCall(a: Member, b: Member): boolean {
  const isSameInput = Buffer.compare(a.input.part.bytes, b.input.part.bytes) === 0;
  const isSameTenant = a.own?.tenant === b.own?.tenant && a.senderTenant === b.senderTenant;
  return isSameInput && isSameTenant && a.atWall === b.atWall && a.keepsFirst === b.keepsFirst;
}

/** Whether the member's job would have another tenant than this one. It must then not take over its id (I30). */
export function isForeign(
  { loop }: ApiContext["master"],
  member: Member,
  job: { readonly tenant?: string | undefined },
): boolean {
  if (job.tenant === undefined) return false;
  const source = loop.peek(
    ({ definitions }) => definitions.get(member.task)?.task.keysFrom?.tenant,
  );
  const tenant = member.own?.tenant ?? impliedTenant(source, jsonOf(member), member.senderTenant);
  return areOfDifferentTenants({ tenant }, job);
}

/** A worker answers a task's repeated try from its own records, so it must be able to distinguish tenants too (I24). */
export function withTenantSource(
  { master }: ApiContext,
  answer: EnqueuedView,
  member: Member | SkeinError | undefined,
): EnqueuedView {
  if (!member || member instanceof SkeinError || member.cause === undefined) return answer;
  if (member.own?.tenant !== undefined) return answer;
  const defined = master.loop.peek((state) => {
    const [first = member] = member.topic ? jobsOfMessage(state, { ...member, id: "" }) : [];
    return state.definitions.get(first.task)?.task;
  });
  const tenantFrom = defined?.keysFrom?.tenant;
  return tenantFrom ? { ...answer, tenantFrom } : answer;
}

async function differenceOf(
  context: ApiContext,
  repeat: Repeat,
  taskToken: TaskTokenClaims | undefined,
): Promise<Difference | undefined> {
  const { member, found } = repeat;
  const job = liveJob(context, found.jobId) ?? (await archivedJob(context, found.jobId));
  if (!job) throw changing("was just removed");
  if (!(await isOfTenant(context, job, member))) return "tenant";
  if (member.keepsFirst || mayBeOwnUnseeded(context, job, member, taskToken)) return undefined;
  // A task's repeated try may compute another input, such as one with the current time (I24).
  if (isOfCall(job, member)) return undefined;
  const difference = await contentDifference(context, job, repeat);
  if (!difference) return undefined;
  const first = await firstRunOf(context, job);
  if (isOfCall(first, member)) return undefined;
  if (difference !== "cancelled" && difference !== "time") return difference;
  // The call has had its effect, whatever has become of its job since.
  const hasKey = member.callKey !== undefined && member.callKey === job.spec.callKey;
  return hasKey || repeat.hasCreated(first.id) ? undefined : difference;
}

function isOfCall({ spec: { origin } }: KnownJob, { cause }: Member): boolean {
  return Boolean(origin && cause && callOfCause(origin.seed) === callOfCause(cause));
}

async function contentDifference(
  context: ApiContext,
  job: KnownJob,
  { member, found }: Repeat,
): Promise<Difference | undefined> {
  const line = await lineOf(context, job);
  if (line !== utf8.decode(member.input.part.bytes)) {
    const stored = line && (await jsonIn(context, line));
    if (!stored) return "unknownInput";
    if (!isSameWithin(context, stored, jsonOf(member))) return "input";
  }
  const live = liveJob(context, job.id);
  // A message was published, whatever one subscriber has done with its job.
  if (member.topic)
    return live && (await waitsForOtherTime(context, live, member)) ? "time" : undefined;
  if (found.state === "cancelled") return "cancelled";
  // A bulk cancel ends its jobs over several batches.
  if (live?.stopping && live.ended === "") throw changing("is being cancelled");
  return live && (await waitsForOtherTime(context, live, member)) ? "time" : undefined;
}

/** A deploy may have changed where the task takes its tenant from, so one rule is applied to both inputs. */
async function isOfTenant(context: ApiContext, job: KnownJob, member: Member): Promise<boolean> {
  const { task, tenant, keysFrom } = job.spec;
  const defined = context.master.loop.peek(({ definitions }) => definitions.get(task)?.task);
  const source = keysFrom?.tenant ?? defined?.keysFrom?.tenant;
  const asked = member.own?.tenant ?? (source && tenantIn(source, jsonOf(member)));
  // The job has inherited its tenant from its sender. So does the job of a message whose input lacks the field.
  if (asked === undefined && tenant !== undefined) return tenant === member.senderTenant;
  if (tenant !== undefined || !source) return asked === tenant;
  const stored = await jsonIn(context, (await lineOf(context, job)) ?? "");
  return asked === tenantIn(source, stored ?? "");
}

/**
 * The SDK in a stored bundle, or in a worker of 0.11.0, resends an enqueue in every replay, without a seed that
 * identifies the call. So a later attempt of a function is given any job that an earlier attempt may have created.
 */
function mayBeOwnUnseeded(
  { master }: ApiContext,
  { number }: KnownJob,
  { cause }: Member,
  taskToken: TaskTokenClaims | undefined,
): boolean {
  if (!taskToken || cause !== undefined) return false;
  const sender = master.loop.peek(({ jobs }) => jobs.get(taskToken.job)?.spec);
  if (!sender || sender.code.kind === "command") return false;
  return sender.retryOf !== null || (taskToken.attempt > 1 && number > taskToken.job);
}

/** A time matters only until the job starts. A retry and a debounce set it themselves. */
async function waitsForOtherTime(context: ApiContext, job: Job, member: Member) {
  const { atWall, calledWall, isDelay } = member;
  const { id, spec, createdWall } = job;
  if (atWall === undefined || job.startedWall !== 0 || job.ended !== "") return false;
  if (spec.retryOf !== null || spec.delayMaxMs !== undefined) return false;
  const time = { atWall, calledWall, isDelay };
  // A transaction may commit any time after its call. The job of a message does not show whether it came from one.
  const lateMs = spec.by === outboxName || member.topic ? Infinity : undefined;
  if (isTimeOf(job, time, lateMs)) return false;
  // The job may have been moved. Until it ends, the archive has it as it was created.
  const created = await archivedJob(context, id);
  if (!created || created.ended !== null) return false;
  return !isTimeOf({ createdWall, delayMs: created.spec.delayMs }, time, lateMs);
}

/** Returns the oldest job of a chain of retries that is still retained. */
async function firstRunOf(context: ApiContext, job: KnownJob): Promise<KnownJob> {
  const { retryOf } = job.spec;
  const before = retryOf && (liveJob(context, retryOf) ?? (await archivedJob(context, retryOf)));
  return before ? firstRunOf(context, before) : job;
}

/** The state drops the input when the job ends. Returns undefined if the archive lacks it too. */
async function lineOf(context: ApiContext, { id, number }: KnownJob): Promise<string | undefined> {
  const live = liveJob(context, id);
  const line =
    (live && inputsOf(live, 0)) ?? (await context.master.archive.inputs(number, 0, 1)).bytes;
  return line.length > 0 ? utf8.decode(line) : undefined;
}

function jsonOf({ input: { large, part } }: Member): string {
  return utf8.decode(large?.bytes ?? part.bytes);
}

function liveJob({ master }: ApiContext, id: string): Job | undefined {
  return master.loop.peek(({ jobs, jobNumbers }) => jobs.get(jobNumbers.get(id) ?? 0));
}

async function archivedJob({ master }: ApiContext, id: string): Promise<JobJson | undefined> {
  const [row] = await master.archive.job(id);
  return row && decodeJob(row.json);
}

export function changing(what: string): SkeinError {
  const message = `The job with this id ${what}. Retry the request.`;
  return new SkeinError("stalled", message, { retryAfter: 0 });
}
