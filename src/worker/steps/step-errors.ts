// The errors that an attempt's calls end with. The function must see the same error in every attempt, or its `catch`
// could take different branches. So even the first run gets an error that is rebuilt from the record (Q3). The original
// is kept for the task's failure.

import { types } from "node:util";
import { fieldOf, isInstance, orElse } from "../../lib/untrusted.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { TaskError } from "../../protocol/model.ts";
import { errorFields } from "../outcomes/error-fields.ts";
import { errorJson, toTaskError } from "../outcomes/task-errors.ts";
import { quietly, type ErrorClass } from "./error-classes.ts";
import { rebuild, setStack, shapeOf, withOpaqueClasses } from "./error-shape.ts";
import type { RebuildOptions, Shape } from "./error-shape.ts";

/** A record of 0.7.0 has only the fields of a `TaskError`, and `cause`. */
interface RecordedError extends TaskError {
  readonly cause?: Pick<TaskError, "name" | "message">;
  readonly thrown?: Shape | undefined;
  /** Only up to 0.11.0: the first run got the error itself, and not a copy. */
  readonly wasLive?: true;
  /** Only in an undo: when the step threw this error, if another try may succeed (undo-outages.ts). */
  readonly transientAt?: number | undefined;
}

type ErrorOverrides = Pick<RecordedError, "transientAt" | "stack">;

/** The last error of a call in this attempt. */
interface LiveError {
  readonly error: unknown;
  /** Unlike `line`, this is still linked to the real classes. */
  readonly recorded: RecordedError;
  readonly line: string;
  readonly endsTask: boolean;
}

/** An error that the function was given. */
interface Delivery {
  readonly step: string;
  readonly recorded: RecordedError;
  readonly live: LiveError | undefined;
  /** Its fields before the function could change them. */
  readonly fields: PropertyDescriptorMap;
  isFinal: boolean;
}

const retriedMessageChars = 200;
const causesMax = 5;

export class StepErrors {
  readonly #declared: readonly ErrorClass[];
  readonly #refuse: ((refusal: SkeinError) => void) | undefined;
  /** By the names of their calls, until they are delivered. */
  readonly #live = new Map<string, LiveError>();
  readonly #delivered = new Map<unknown, Delivery>();
  /** The delivered errors that the function has not continued past. */
  readonly #unmarked: Delivery[] = [];

  /**
   * `refuse` is called when a replay uses an error in a way that needs its real class, so that the result may be wrong.
   */
  constructor(declared: readonly ErrorClass[] = [], refuse?: (refusal: SkeinError) => void) {
    this.#declared = declared;
    this.#refuse = refuse;
  }

  /** Notes the last error of a call, and returns the value of its record. With `endsTask`, the task is not retried for it. */
  thrown(step: string, error: unknown, endsTask = false, more?: ErrorOverrides): string {
    const recorded = { ...quietly(() => recordOf(error, this.#declared)), ...more };
    const line = JSON.stringify(recorded);
    this.#live.set(step, { error, recorded, line, endsTask: endsTask || this.endsTask(error) });
    return line;
  }

  /** The error that the function gets. `isMarked` says that an earlier attempt has continued past it. */
  deliver(step: string, line: string, { isMarked }: { readonly isMarked: boolean }): unknown {
    const live = this.#live.get(step);
    this.#live.delete(step);
    const recorded = live?.line === line ? live.recorded : recordedIn(line);
    const onUnknown = (kind: string, use: string) => this.#refuse?.(unknownClass(step, kind, use));
    const error = rebuilt(recorded, { declared: this.#declared, onUnknown });
    const fields = types.isNativeError(error) ? Object.getOwnPropertyDescriptors(error) : {};
    const delivery = { step, recorded, live, fields, isFinal: !live };
    this.#delivered.set(error, delivery);
    if (!isMarked) this.#unmarked.push(delivery);
    return error;
  }

  /** Whether the error is the outcome of another call, so that it would be the same in every try. */
  isOutcome(error: unknown): boolean {
    return this.#delivered.has(error);
  }

  /** Whether the error is the last of a step that does not use the task's attempts. */
  endsTask(error: unknown): boolean {
    return this.#delivered.get(error)?.live?.endsTask === true;
  }

  get hasUnmarked(): boolean {
    return this.#unmarked.length > 0;
  }

  /** The call whose error this is, or has among its causes. */
  callBehind(error: unknown): string | undefined {
    for (let depth = 0; depth <= causesMax && error !== undefined; depth++) {
      const step = this.#delivered.get(error)?.step;
      if (step !== undefined) return step;
      error = fieldOf(error, "cause");
    }
    return undefined;
  }

  /** Call this when the function has continued past its errors. Later attempts and retries must get the same errors. */
  takeUnmarked(): readonly { readonly name: string; readonly value: string }[] {
    for (const delivered of this.#delivered.values()) delivered.isFinal = true;
    // The record may have gained the namesakes that the function has tested for.
    const marks = this.#unmarked.splice(0);
    return marks.map(({ step, recorded }) => ({ name: step, value: JSON.stringify(recorded) }));
  }

  /** What the attempt fails with. A recorded error is final, because another attempt would only read it again, unless it was voided. */
  failureOf(error: unknown, isVoided = false): unknown {
    const delivered = this.#delivered.get(error);
    if (delivered?.isFinal && !isVoided) return finalErrorOf(delivered.recorded);
    const original = this.#originalOf(error);
    if (delivered) this.#delivered.set(original, delivered);
    return original;
  }

  /** Undoes the rebuilding of an error and of its causes, but keeps what the function has assigned to them. */
  #originalOf(error: unknown, depth = 0): unknown {
    if (depth > causesMax) return error;
    const delivered = this.#delivered.get(error);
    if (delivered?.live) {
      // A nested step's error is rebuilt again for the step around it.
      const original = this.#originalOf(delivered.live.error, depth + 1);
      if (types.isNativeError(error))
        orElse(() => copyChanges(error, delivered.fields, original), undefined);
      return original;
    }
    if (!types.isNativeError(error)) return error;
    const cause = fieldOf(error, "cause");
    const original = this.#originalOf(cause, depth + 1);
    if (!Object.is(original, cause)) Reflect.defineProperty(error, "cause", { value: original });
    return error;
  }
}

function copyChanges(from: object, before: PropertyDescriptorMap, to: unknown): void {
  for (const name of Reflect.ownKeys(from)) {
    const field = Reflect.getOwnPropertyDescriptor(from, name) ?? {};
    const isSame = Object.hasOwn(before, name) && Object.is(before[name]?.value, field.value);
    if (!isSame) Reflect.defineProperty(Object(to), name, field);
  }
}

function unknownClass(step: string, kind: string, use: string): SkeinError {
  const message =
    `The step ${JSON.stringify(step)} failed with an error of the class ${kind}, which a replay cannot restore by itself. ` +
    `The task, or a library that it has passed the error to, ${use}.`;
  const hint = `Declare the class that the step throws, as in defineTask({ errors: [${kind}] }), or read only the error's fields, such as name and code.`;
  return new SkeinError("replay_diverged", message, { hint });
}

/** The value of a `failed` record. No replay reads it, so it only says what happened. */
export function retriedLine(thrown: unknown): string {
  const { name, message } = toTaskError(thrown);
  return JSON.stringify({
    name: name.slice(0, 100),
    message: message.slice(0, retriedMessageChars),
  });
}

function recordOf(thrown: unknown, declared: readonly ErrorClass[]): RecordedError {
  const given = fieldOf(thrown, "cause");
  const inner = isInstance(given, Error) ? toTaskError(given) : undefined;
  const cause = inner && { name: inner.name.slice(0, 200), message: inner.message.slice(0, 500) };
  const error: RecordedError = {
    ...toTaskError(thrown),
    ...errorFields(thrown),
    ...(cause && { cause }),
  };
  return { ...recordedIn(errorJson(error)), thrown: shapeOf(thrown, declared) };
}

/** A retry stores a long error as a payload, whose line is not JSON. Such an error is final anyway. */
export function transientAtIn(line: string): number | undefined {
  return orElse(() => recordedIn(line).transientAt, undefined);
}

export function thrownOfLine(line: string, how: RebuildOptions): unknown {
  return rebuilt(recordedIn(line), how);
}

function rebuilt(recorded: RecordedError, how: RebuildOptions): unknown {
  const { thrown: shape, message, stack, wasLive } = recorded;
  if (shape === undefined) return finalErrorOf(recorded);
  const isOldInstance = wasLive && typeof shape === "object" && shape?.is === "object";
  const whole = isOldInstance ? withOpaqueClasses(shape) : withMessage(shape, message);
  const thrown = rebuild(whole, { ...how, wasLive });
  if (types.isNativeError(thrown)) setStack(thrown, stack);
  return thrown;
}

/** A long message is not part of the shape. */
function withMessage(shape: Shape, message: string): Shape {
  if (typeof shape !== "object" || shape?.is !== "error") return shape;
  if (shape.own.some(([name]) => name === "message")) return shape;
  return { ...shape, own: [...shape.own, ["message", message, false]] };
}

function finalErrorOf({ name, message, stack, hint, fields, cause }: RecordedError): Error {
  const options = cause && { cause: Object.assign(new Error(cause.message), { name: cause.name }) };
  const own = { name, ...(stack && { stack }), ...(hint && { hint }), final: true };
  return Object.assign(new Error(message, options), fields, own);
}

function recordedIn(line: string): RecordedError {
  // `recordOf` made it.
  return JSON.parse(line) as RecordedError;
}
