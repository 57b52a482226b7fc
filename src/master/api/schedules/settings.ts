// Turns the body of a request into the settings of a schedule. Anything that would make every run fail is rejected now,
// while the caller can still see the error (C5).

import { hash } from "node:crypto";
import type { Bounds, ScheduleSettings, Timing } from "../../../core/schedules/schedule.ts";
import { checkOrderedKeySize } from "../../../core/settling/key-checks.ts";
import { exactTime } from "../../../protocol/units/time.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { hashPattern } from "../../../protocol/ids.ts";
import { limits } from "../../../protocol/limits.ts";
import type { ReferenceLine } from "../../../protocol/lines.ts";
import { checkCron } from "../../controllers/schedules/calendar.ts";
import { readCronExpression } from "../../controllers/schedules/cron-expression.ts";
import { toError } from "../../deciding/loop/propose.ts";
import type { Call } from "../http/handler.ts";
import { parseJson, refuseTags } from "../http/validation.ts";
import { toParts } from "../jobs/input-lines.ts";
import { inputLines, readSubmit, type SubmitHead } from "../jobs/submit-body.ts";
import { toLargeInput, type LargeInput } from "../named/large-inputs.ts";
import { refuseFalsyObjects, specOf as specOfOptions } from "../named/members.ts";
import type { JobSpec } from "../../../protocol/model.ts";

type Sent = Pick<Call<"setSchedule">, "body" | "bytes">;
type Body = Sent["body"];

interface Parsed {
  readonly settings: ScheduleSettings;
  /** The payloads that must be stored before the settings are proposed. */
  readonly large: readonly LargeInput[];
}

/** `before` is the timing that the schedule has now, if any. @throws SkeinError `invalid`, `too_large` */
export function toSettings(
  { body, bytes }: Sent,
  by: string,
  wall: number,
  before: Timing | undefined,
  resolve: (head: SubmitHead) => SubmitHead,
): Parsed {
  const { missed, overlap } = body;
  const timing = timingOf(body, wall, before);
  const { lines, large } = linesOf(body, bytes);
  const first = JSON.stringify({ spec: specOf(body), payloads: body.payloads });
  if (Buffer.byteLength(first) > limits.deployBytesMax) {
    const message = `A schedule's settings can have at most ${limits.deployBytesMax} bytes.`;
    throw new SkeinError("too_large", message, { hint: "Put large values in its input." });
  }
  const { spec, given, payloads } = resolve(readSubmit(Buffer.from(first), true, by).head);
  if (lines.length > limits.partBytesMax) throw tooManyInputs();
  const stored = lines.split("\n").flatMap(storedIn);
  const [input, more] = toParts(Buffer.from(lines), [...new Set([...payloads, ...stored])]);
  if (!input || more) throw tooManyInputs();
  checkSpec(spec, overlap, input.count);
  // A deploy changes the spec of a task by name, but not its schedule.
  const what = given ? [spec.task, given, by] : spec;
  const bounds = boundsOf(body);
  const whole = [timing, missed, overlap, what, lines, input.payloads, ...(bounds ? [bounds] : [])];
  const fingerprint = hash("sha256", JSON.stringify(whole));
  const rare = { ...(given && { given }), ...(bounds && { bounds }) };
  return { settings: { timing, missed, overlap, spec, ...rare, input, fingerprint }, large };
}

/** After a deploy that takes a key from another field of a stored input, setting the schedule again must change it. */
export function withInput(
  settings: ScheduleSettings,
  input: ScheduleSettings["input"],
): ScheduleSettings {
  if (!input.storedFields) return settings;
  const fingerprint = hash("sha256", JSON.stringify([settings.fingerprint, input.storedFields]));
  return { ...settings, input, fingerprint };
}

/** An end that has passed is accepted, because a program sets its schedules at each start. */
function boundsOf({ start, end, runs }: Body): Bounds | undefined {
  if ((start ?? end ?? runs) === undefined) return undefined;
  // The schema has checked the times. Those before 1970 must not become 0, which means no bound.
  const wallOf = (time?: string) => (time === undefined ? 0 : Math.max(1, exactTime(time) ?? 0));
  // Cron expressions have whole seconds, and so have intervals.
  const [startWall, endWall] = [Math.ceil(wallOf(start) / 1_000) * 1_000, wallOf(end)];
  if (endWall === 0 || startWall <= endWall) return { startWall, endWall, runsMax: runs ?? 0 };
  throw invalid("The schedule's end is before its start.", "Change one of them.");
}

function specOf({ spec, task, options: converted, enqueueOptions }: Body): object {
  if (converted && enqueueOptions)
    throw invalid("A schedule cannot have both options and enqueueOptions.", "Omit one of them.");
  const options = enqueueOptions ? specOfOptions(enqueueOptions) : converted;
  if (enqueueOptions) refuseFalsyObjects(enqueueOptions);
  if (spec && task === undefined && !options) return spec;
  if (!spec && task !== undefined) return { task, code: { kind: "app" }, ...options };
  const hint = "Specify `spec`, or `task` and `options` for a task defined by an app.";
  throw invalid("A schedule needs either a spec or a task name.", hint);
}

function timingOf(
  { cron, timezone, everyMs }: Body,
  wall: number,
  before: Timing | undefined,
): Timing {
  if (cron !== undefined && everyMs === undefined) {
    const text = cron.replaceAll(/\s+/g, " ");
    // A program sets its schedule at each start. After an upgrade, that must neither fail nor move the runs.
    const isSame = before?.kind === "cron" && before.cron === text;
    const zone = timezone ?? "UTC";
    if (isSame && before.timezone === zone) return before;
    const timing = isSame ? { ...before, timezone: zone } : readCronExpression(text, timezone);
    if (timing.kind === "every") return intervalOf(timing.everyMs);
    checkCron(timing, wall);
    return timing;
  }
  if (cron !== undefined || everyMs === undefined) {
    const hint = 'Specify one of them, such as the cron expression "30 2 * * *".';
    throw invalid("A schedule needs either a cron expression or an interval.", hint);
  }
  if (timezone !== undefined) {
    const hint = "For a time of day, use a cron expression.";
    throw invalid(
      "An interval cannot have a time zone, because it is measured from when it was set.",
      hint,
    );
  }
  return intervalOf(everyMs);
}

function intervalOf(everyMs: number): Timing {
  if (everyMs >= limits.scheduleEveryMinMs) return { kind: "every", everyMs };
  const message = `An interval of ${everyMs} ms is too short: the minimum is ${limits.scheduleEveryMinMs / 1_000} s.`;
  throw invalid(message, "For more frequent work, use a loop in a task or in a service.");
}

function linesOf({ inputs, lines }: Body, bytes: Uint8Array) {
  const large: LargeInput[] = [];
  if (inputs === undefined) return { lines: lines ?? "null\n", large };
  if (lines !== undefined)
    throw invalid("A schedule cannot have both inputs and lines.", "Omit one of them.");
  if (inputs.length > limits.partBytesMax / 2) throw tooManyInputs();
  const shortened = inputLines(inputs, bytes)
    .split("\n")
    .map((json) => {
      if (Buffer.byteLength(json) <= limits.inlineBytesMax) return json;
      refuseTags(json, "The input", true);
      const input = toLargeInput(Buffer.from(json));
      large.push(input);
      return input.reference;
    });
  return { lines: shortened.join("\n"), large };
}

/** The stored payload that a line refers to. A job's outputs would be gone long before a yearly run. */
function storedIn(line: string): string[] {
  if (!line.startsWith("@")) return [];
  const reference = parseJson(Buffer.from(line.slice(1))) as Partial<ReferenceLine> | null; // checked below
  const stored =
    reference && typeof reference === "object" && "stored" in reference && reference.stored;
  if (stored && hashPattern.test(String(stored.hash))) return [stored.hash];
  const hint = "Store the value under a name, and read it in the task with ctx.kept.";
  throw invalid("A schedule's input cannot refer to a job's outputs.", hint);
}

function checkSpec(spec: JobSpec, overlap: Body["overlap"], tasks: number): void {
  if (overlap === "allow" && spec.unique !== undefined) {
    const hint = "Omit the unique name, or choose another overlap policy.";
    throw invalid('Jobs with a unique name cannot use overlap "allow".', hint);
  }
  if (overlap !== "follow" && spec.delayMaxMs !== undefined) {
    const hint = 'Omit delayMax, or set overlap to "follow".';
    throw invalid(`A schedule with overlap "${overlap}" cannot have delayMax.`, hint);
  }
  if (overlap !== "allow" && spec.onFailure === "ask") {
    const hint = 'Set overlap to "allow".';
    throw invalid("A run with a held task would block the next runs for a week.", hint);
  }
  if (spec.gang && (tasks < 2 || tasks > limits.gangMax)) {
    const message = `A gang must have 2 to ${limits.gangMax} tasks, and this schedule has ${tasks}.`;
    throw invalid(message, "Set its size with --gang, or with gangSize in the SDK.");
  }
  const tooLarge = checkOrderedKeySize(spec, tasks);
  if (tooLarge) throw toError(tooLarge);
  if (Object.keys({ ...spec.labels, schedule: "", scheduled: "" }).length > limits.labelsMax) {
    const message = `A schedule can have at most ${limits.labelsMax - 2} labels, because each run adds two.`;
    throw invalid(message, "Remove some labels.");
  }
}

function tooManyInputs(): SkeinError {
  const message = `A schedule's inputs can have at most ${limits.partBytesMax} bytes.`;
  return new SkeinError("too_large", message, { hint: "Schedule a task that submits them." });
}

function invalid(message: string, hint: string): SkeinError {
  return new SkeinError("invalid", message, { hint });
}
