// The secrets of the environment in recorded errors and log lines.

import { afterEach, expect, test, vi } from "vitest";
import { toTaskError } from "../../src/worker/outcomes/task-errors.ts";
import { taskLogAt } from "../../src/worker/slots/common/task-log.ts";
import { StepErrors, thrownOfLine } from "../../src/worker/steps/step-errors.ts";

afterEach(() => void vi.unstubAllEnvs());

const secret = "invented/key+0123456789";
const url = `https://api.test/?key=${encodeURIComponent(secret)}`;
const recorded = (error: unknown) => new StepErrors([]).thrown("a", error);

function failure(): Error {
  vi.stubEnv("SHOP_API_KEY", secret);
  const fields = { code: "E_SHOP", url, tried: [url], options: { [secret]: 1, url } };
  return Object.assign(new Error(`GET ${url}`, { cause: new Error(secret) }), fields);
}

test("no part of a step's error or of a log line holds a secret", () => {
  const error = failure();
  const thrown = [
    error,
    new AggregateError([error]),
    { error, secret: 1, url },
    url,
    new Set([url]),
  ];
  const texts = thrown.map(recorded);
  taskLogAt("info", (line) => texts.push(line))(url, { error, thrown, url: new URL(url) });
  expect(texts.filter((text) => text.includes("invented") || !text.includes("***"))).toEqual([]);
  expect(error.message).toBe(`GET ${url}`);
});

test("truncation leaves no half of a secret", () => {
  failure();
  const endingAt = (length: number) => `${"x".repeat(length - 12)}${secret}`;
  const texts = [
    recorded(new Error("outer", { cause: new Error(endingAt(500)) })),
    recorded(Object.assign(new Error("no"), { hint: endingAt(1_000) })),
    recorded(endingAt(1_000)),
  ];
  taskLogAt("info", (line) => texts.push(line))(endingAt(1_048_568));
  expect(texts.filter((text) => text.includes("invented"))).toEqual([]);
});

test("a replay gets the masked fields, and the others as they were", () => {
  const error: Record<string, unknown> = Object(
    thrownOfLine(recorded(failure()), { declared: [] }),
  );
  expect(error["code"]).toBe("E_SHOP");
  const masked = "https://api.test/?key=***";
  expect([error["url"], error["tried"], error["message"]]).toEqual([
    masked,
    [masked],
    `GET ${masked}`,
  ]);
});

test("a secret stays masked after its variable is rotated", () => {
  toTaskError(failure());
  vi.stubEnv("SHOP_API_KEY", "invented-second");
  expect(toTaskError(new Error(`${secret} invented-second`)).message).toBe("*** ***");
});
