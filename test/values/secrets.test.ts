// Sends errors in the shapes of common libraries down every path that stores one.

import { Stream } from "node:stream";
import { expect, test } from "vitest";
import { capture } from "../../src/values/capture.ts";
import { encodeValue } from "../../src/values/encode.ts";
import { sentJson } from "../../src/values/sent-value.ts";
import { taskLogAt } from "../../src/worker/slots/common/task-log.ts";
import { StepErrors, thrownOfLine } from "../../src/worker/steps/step-errors.ts";
import { secret } from "./awkward.ts";

const errorWith = (fields: object, message = "no") => Object.assign(new Error(message), fields);
const recorded = (error: unknown) => new StepErrors([]).thrown("a", error);
const drizzleError = (query: string) =>
  errorWith({ query, params: [1, secret] }, `Failed query: ${query}\nparams: 1,${secret}`);

function stored(value: unknown): string[] {
  const texts = [encodeValue([value]), encodeValue(capture([value]))];
  taskLogAt("info", (line) => texts.push(line))("a", { value, nested: [value] });
  const thrown = [value, new Error("outer", { cause: value }), { value }, new Map([[1, value]])];
  return [...texts, ...thrown.map(recorded)];
}

const statement = { sql: `insert '${secret}'`, parameters: [secret] };
const names = ["passphrase", "pass", "smtpPass", "DB_PWD", "auth", "connectionString"];

test.each(
  Object.entries({
    "a statement": errorWith({ ...statement, parent: errorWith(statement) }),
    "parameters in the message": drizzleError("insert"),
    "a failing row": errorWith({ detail: `Failing row contains (1, ${secret}).` }),
    "a rejected password": errorWith({ errors: [{ path: "password", value: secret }] }),
    "a Redis command": errorWith({ command: { name: "auth", args: [secret] } }),
    "a URL": errorWith({ input: `redis://:${secret}@127.0.0.1` }),
    credentials: errorWith(Object.fromEntries(names.map((name) => [name, secret]))),
  }),
)("an error with %s loses its secret on every path, and plain data keeps it", (_, error) => {
  expect(stored(error).filter((text) => text.includes(secret))).toEqual([]);
  const data: unknown = JSON.parse(JSON.stringify(error));
  expect(encodeValue(data)).toBe(JSON.stringify(data));
  expect(encodeValue(data)).toContain(secret);
});

test("a replay gets the fields that only resemble secrets", () => {
  const fields = {
    author: "ada",
    bypass: "cache",
    args: ["a"],
    url: "http://127.0.0.1:80/@ada",
    detail: "Key (mail)=(a) already exists.",
    errors: [{ params: { missingProperty: "mail" }, path: "mail", value: "a" }],
  };
  expect(thrownOfLine(recorded(errorWith(fields)), { declared: [] })).toMatchObject(fields);
});

test.each([10, 2_000])("a replay gets the redacted message of %i characters", (size) => {
  const query = "q".repeat(size);
  const error: Error = Object(thrownOfLine(recorded(drizzleError(query)), { declared: [] }));
  expect(error.message).toBe(`Failed query: ${query}\nparams: [redacted]`);
  error.message = "changed";
  expect(error.message).toBe("changed");
});

test("an HTTP response loses its request, and keeps what the server returned", () => {
  const json = { req: { headers: { authorization: secret } }, header: { token: "t" }, text: "ok" };
  const response = Object.assign(new Stream(), { req: {}, toJSON: () => json });
  expect(stored(response).filter((text) => text.includes(secret))).toEqual([]);
  expect(JSON.parse(encodeValue(response))).toEqual({ ...json, req: "[redacted]" });
  expect(() => sentJson(response, "The event")).toThrow("is an instance of Stream");
});
