// The routes that set, pause, remove and run a schedule.

import { storedName } from "../../../core/schedules/app-names.ts";
import { may } from "../../../protocol/access/may.ts";
import { exactTime } from "../../../protocol/units/time.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import type { ScheduleChangedView } from "../../../protocol/schedules/schedule-routes.ts";
import type { ScheduleRunView } from "../../../protocol/schedules/schedule-routes.ts";
import { isAmong } from "../../access/bearer.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { calendar } from "../../controllers/schedules/calendar.ts";
import { requireLead } from "../http/final-answers.ts";
import type { ApiContext, Call, RouteResponse } from "../http/handler.ts";
import { requestKey } from "../jobs/idempotency-key.ts";
import { readJob } from "../jobs/lookup.ts";
import { requireKnown, securePayloads } from "../jobs/named-payloads.ts";
import { inputFieldsOf, withStoredFields } from "../jobs/stored-fields.ts";
import { checkCapacity, newJobId } from "../jobs/submit.ts";
import { jobView, viewOfRow } from "../jobs/view.ts";
import { retryableIfFreed } from "../named/large-inputs.ts";
import { handleSchedule } from "./get.ts";
import { toSettings, withInput } from "./settings.ts";
import { resolveHead } from "../jobs/named-head.ts";
import { requireNewInScope } from "../jobs/app-scope.ts";

export async function handleSetSchedule(
  context: ApiContext,
  call: Call<"setSchedule">,
): Promise<ScheduleChangedView> {
  const { master, clock } = context;
  const stored = master.loop.peek((state) =>
    state.schedules.get(storedName(state, call.bearer.name, call.params.schedule)),
  );
  const { settings, large } = toSettings(
    call,
    call.bearer.name,
    clock.wall(),
    stored?.settings.timing,
    (head) => resolveHead(master, head),
  );
  const { code, queue } = settings.spec;
  const { payloads, bytes: lines } = settings.input;
  await requireNewInScope(context, call.bearer.scope, settings.spec, lines);
  master.appPayloads.note(
    call.bearer.scope,
    large.map(({ hash }) => hash),
  );
  requireKnown(master, call.bearer, payloads);
  checkCapacity(master);
  if (
    master.settings.strictQueues &&
    !(await readState(master, ({ queues }) => queues.has(queue)))
  ) {
    throw new SkeinError("unknown_queue", `There is no queue "${queue}".`);
  }
  if (large.length > 0) {
    await requireLead(context);
    await master.relay.uploads.storeInputs(large);
  }
  const named = code.kind === "function" ? [code.bundle, ...payloads] : payloads;
  await securePayloads(master, named, { lines, code, environment: settings.spec.environment });
  const input = await withStoredFields(
    master,
    inputFieldsOf(master, settings.spec),
    settings.input,
  );
  const whole = withInput(settings, input);
  const { sender: job, senderTenant: tenant } = call.body;
  const set = { settings: whole, calendar, sender: job === undefined ? job : { job, tenant } };
  const request = { kind: "setSchedule", ...askedBy(call), ...set } as const;
  const bytes = Math.min(call.bytes.length, limits.deployBytesMax + lines.length);
  const { changed } = await propose(master, request, bytes + 1_024).catch((error: unknown) => {
    throw large.length > 0 && error instanceof SkeinError ? retryableIfFreed(error) : error;
  });
  return { ...(await handleSchedule(context, call)), changed };
}

export async function handlePauseSchedule(
  context: ApiContext,
  call: Call<"pauseSchedule">,
): Promise<ScheduleChangedView> {
  const paused = call.body.paused ? (call.body.reason ?? "") : null;
  const request = { kind: "pauseSchedule", ...askedBy(call), paused, calendar } as const;
  const { changed } = await propose(context.master, request);
  return { ...(await handleSchedule(context, call)), changed };
}

export async function handleRemoveSchedule(
  { master }: ApiContext,
  call: Call<"removeSchedule">,
): Promise<RouteResponse<"removeSchedule">> {
  await propose(master, { kind: "removeSchedule", ...askedBy(call) });
  return { name: call.params.schedule, done: true };
}

export async function handleRunSchedule(
  context: ApiContext,
  call: Call<"runSchedule">,
): Promise<ScheduleRunView> {
  const { master } = context;
  const { scheduled } = call.body;
  checkCapacity(master);
  const run = { id: newJobId(), wall: exactTime(scheduled ?? "") ?? null };
  const request = { kind: "runSchedule", ...askedBy(call), ...run, calendar } as const;
  const bytes = master.loop.peek(({ schedules }) => schedules.get(request.name)?.bytes);
  const answer = await propose(master, request, bytes);
  const view = await readJob(context, answer.job, jobView, viewOfRow);
  return answer.skipped ? { ...view, skipped: true } : view;
}

type ScheduleCall = Pick<Call<"removeSchedule">, "bearer" | "params" | "request" | "bytes">;

function askedBy({ bearer, params, request, bytes }: ScheduleCall) {
  const name = params.schedule;
  const content = Buffer.concat([Buffer.from(`${request.method} schedule ${name}\n`), bytes]);
  const key = requestKey({ request, own: undefined, scope: "default schedule", content });
  return { name, by: bearer.name, actor: bearer, anyOwner: isAmong(bearer, may.operate), key };
}
