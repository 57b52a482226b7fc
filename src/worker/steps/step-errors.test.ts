import { inherits, inspect } from "node:util";
import { runInNewContext } from "node:vm";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { freshCopy } from "../../lib/fresh-copy.fixture.ts";
import { capture } from "../../values/capture.ts";
import { encodeValue } from "../../values/encode.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { taskLogAt } from "../slots/common/task-log.ts";
import type { ErrorClass } from "./error-classes.ts";
import { StepErrors } from "./step-errors.ts";

class PaymentError extends Error {
  advice() {
    return "retry";
  }
}

class CardError extends PaymentError {
  readonly #code = "no_funds";
  get code() {
    return this.#code;
  }
  override advice() {
    return "call the bank";
  }
}

/** As in axios before it used classes. */
function OldError() {}
inherits(OldError, Error);
Object.assign(OldError.prototype, { isOld: true });
const Old = OldError as unknown as new () => Error;

class Declined {
  readonly reason = "no_funds";
}

const namesake = () => class CardError extends Error {};
const unmarked = { isMarked: false };

type Question = (error: never) => unknown;

async function answer(line: string, ask: Question, declared?: readonly ErrorClass[]) {
  const refusals: SkeinError[] = [];
  const errors = new StepErrors(declared, (refusal) => refusals.push(refusal));
  const given = await Promise.resolve(ask(errors.deliver("charge", line, unmarked) as never));
  return refusals.length > 0 ? "refused" : given;
}

/** The answers of the first run and of a replay. */
async function answers(thrown: unknown, ask: Question, declared?: ErrorClass[], later = declared) {
  const errors = new StepErrors(declared, () => expect.unreachable());
  const first = ask(errors.deliver("charge", errors.thrown("charge", thrown), unmarked) as never);
  return [first, await answer(errors.takeUnmarked()[0]?.value ?? "", ask, later)];
}

const is = (kind: ErrorClass) => (error: unknown) => error instanceof kind;

describe("without a declaration", () => {
  const zodLike = Object.defineProperty(new Error("x".repeat(9_000)), "_zod", {
    value: new (class {
      readonly traits = new Set(["ZodError"]);
    })(),
  });

  test.each<[string, unknown, Question, unknown]>([
    ["its class", new CardError(), is(CardError), true],
    ["its superclass", new CardError(), is(PaymentError), true],
    ["a subclass", new PaymentError(), is(CardError), false],
    ["a built-in class", new CardError(), is(TypeError), false],
    [
      "a method",
      new CardError(),
      (e: Error) => e instanceof CardError && e.advice(),
      "call the bank",
    ],
    ["a getter", new CardError(), (e: CardError) => e.code, "no_funds"],
    ["its class's name", new CardError(), (e: Error) => e.constructor.name, "CardError"],
    [
      "a cause",
      new Error("", { cause: new CardError() }),
      (e: Error) => e.cause instanceof CardError,
      true,
    ],
    [
      "an inner error",
      new AggregateError([new CardError()]),
      (e: AggregateError) => e.errors[0] instanceof CardError,
      true,
    ],
    ["inherited data", new Old(), (e: { isOld: boolean }) => e.isOld, true],
    ["another class, though its own is a function", new Old(), is(CardError), false],
    ["SkeinError, though its class is a function", new Old(), is(SkeinError), false],
    ["a namesake", new CardError(), is(namesake()), false],
    [
      "the traits of Zod",
      zodLike,
      (e: object) => Reflect.get(e, "_zod").traits.has("ZodError"),
      true,
    ],
  ])("every run gets the right answer about %s", async (_, thrown, ask, right) => {
    expect(await answers(thrown, ask)).toEqual([right, right]);
  });

  test("a class is not taken for the built-in one of its name", async () => {
    const { SyntaxError: Own } = { SyntaxError: class extends Error {} };
    const ask = (error: unknown) => [error instanceof SyntaxError, error instanceof Own].join();
    expect(await answers(new Own(), ask)).toEqual(["false,true", "false,true"]);
  });

  test.each([new CardError("no"), new Old()])(
    "logging or sending an error is not refused",
    async (thrown) => {
      const show = (error: Error) => {
        taskLogAt("info", () => {})("failed", { error });
        const keys = [];
        for (const key in error) keys.push(key);
        const sent = [encodeValue({ error }), encodeValue(capture({ error }))];
        const recorded = new StepErrors().thrown("outer", new Error("", { cause: error }));
        return [inspect(error), String(error), JSON.stringify(error), keys, sent, recorded].length;
      };
      expect(await answers(thrown, show)).toEqual([6, 6]);
    },
  );
});

describe("what only the real class can answer", () => {
  const [Twin, OtherTwin] = [namesake(), namesake()];

  test.each<[string, object, Question, unknown]>([
    ["a class that is a function", new Old(), is(Old), true],
    ["a class that does not extend Error", new Declined(), is(Declined), true],
    [
      "a comparison of its constructor",
      new CardError(),
      (e: Error) => e.constructor === CardError,
      true,
    ],
    ["a method without a test", new CardError(), (e: CardError) => e.advice?.(), "call the bank"],
    [
      "a method that a subclass overrides",
      new CardError(),
      (e: Error) => e instanceof PaymentError && e.advice?.(),
      "call the bank",
    ],
    ["a namesake with the same source", new Twin(), is(OtherTwin), false],
  ])(
    "is right at first, and refused in a replay until it is declared: %s",
    async (_, thrown, ask, right) => {
      const declared = [thrown.constructor as ErrorClass];
      expect(await answers(thrown, ask)).toEqual([right, "refused"]);
      expect(await answers(thrown, ask, undefined, declared)).toEqual([right, right]);
      expect(await answers(thrown, ask, declared)).toEqual([right, right]);
    },
  );

  test.each([[[OtherTwin]], [[OtherTwin, Twin]], [[Twin, OtherTwin]]])(
    "a declared namesake is told from the thrown class",
    async (declared) => {
      const ask = (error: unknown) => [error instanceof OtherTwin, error instanceof Twin].join();
      expect(await answers(new Twin(), ask, declared)).toEqual(["false,true", "false,true"]);
    },
  );
});

test("a class that a deploy has edited is recognized, and one with other superclasses is refused", async () => {
  const line = new StepErrors().thrown("charge", new CardError());
  const { CardError: Edited } = { CardError: class extends PaymentError {} };
  expect([await answer(line, is(Edited)), await answer(line, is(namesake()))]).toEqual([
    true,
    "refused",
  ]);
});

describe("an error that 0.11.0 recorded", () => {
  const lineOf = (classes: string[], more: object) =>
    JSON.stringify({
      name: "Error",
      message: "no",
      thrown: { is: "error", classes, own: [], dropped: [] },
      ...more,
    });
  const classes = ["CardError", "PaymentError", "Error"];

  test("has its class if the first run had", async () => {
    const line = lineOf(classes, { wasLive: true });
    const found = [CardError, PaymentError, TypeError].map((kind) => answer(line, is(kind)));
    expect(await Promise.all(found)).toEqual([true, true, false]);
    expect(await answer(lineOf(["OldError", "Error"], { wasLive: true }), is(Old))).toBe("refused");
  });

  test("lacks an undeclared class if the first run did", async () => {
    expect(await answer(lineOf(classes, {}), is(CardError), [])).toBe(false);
  });
});

test("two copies of Skein each recognize their own errors", async () => {
  const other = await freshCopy(import.meta.resolve("./step-errors.ts"));
  expect(other.StepErrors).not.toBe(StepErrors);
  const line = new StepErrors().thrown("charge", new CardError());
  const given = [StepErrors, other.StepErrors].map((Errors) =>
    new Errors().deliver("charge", line, unmarked),
  );
  expect([...given, new Error()].map(is(CardError))).toEqual([true, true, false]);
});

test("with a frozen Error, the first run is right and a replay is refused", async () => {
  const Frozen: ErrorConstructor = runInNewContext("Object.freeze(Error)");
  class FrozenError extends Frozen {}
  vi.stubGlobal("Error", Frozen);
  onTestFinished(() => void vi.unstubAllGlobals());
  const fresh = await freshCopy(import.meta.resolve("./step-errors.ts"));
  const refuse = vi.fn<(refusal: SkeinError) => void>();
  const errors = new fresh.StepErrors([], refuse);
  const line = errors.thrown("charge", new FrozenError());
  const isFrozenError = () => errors.deliver("charge", line, unmarked) instanceof FrozenError;
  expect([isFrozenError(), refuse.mock.calls.length]).toEqual([true, 0]);
  isFrozenError();
  expect(refuse).toHaveBeenCalledOnce();
});

describe("an uncaught error", () => {
  function caught(thrown: unknown) {
    const errors = new StepErrors();
    const error = errors.deliver("charge", errors.thrown("charge", thrown, true), unmarked);
    return { errors, error: error as Error };
  }

  test("is the original, with what the function has assigned to it", () => {
    const thrown = Object.assign(new CardError("no"), { token: "secret" });
    const { errors, error } = caught(thrown);
    error.message = "order 7: no";
    expect(errors.failureOf(error)).toBe(thrown);
    expect([thrown.message, thrown.token, errors.endsTask(thrown)]).toEqual([
      "order 7: no",
      "secret",
      true,
    ]);
  });

  test("is the original as a cause, and after the step around its own", () => {
    const thrown = new CardError();
    const { errors, error } = caught(thrown);
    const cause = errors.deliver("order", errors.thrown("order", error), unmarked);
    const wrapped = new Error("failed", { cause });
    expect(errors.callBehind(wrapped)).toBe("order");
    expect(errors.failureOf(wrapped)).toBe(wrapped);
    expect(wrapped.cause).toBe(thrown);
  });
});
