import { expect, test } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { describeError } from "./error-kinds.ts";

function described(error: string | object) {
  const json = { name: "Error", ...(typeof error === "string" ? { message: error } : error) };
  return describeError(endReasons.error.code, Buffer.from(JSON.stringify(json)));
}

const causedBy = (cause: string) => ({
  message: "fetch failed",
  stack: `TypeError: fetch failed\n    at run (app.ts:1:1)\ncaused by: ${cause}\n    at connect (net:1:1)`,
});
const declined = (fields: object) => ({ message: "Your card was declined.", fields });
const prisma = (reason: string) =>
  `PrismaClientKnownRequestError: \nInvalid \`prisma.user.create()\` invocation:\n\n\n${reason}`;
const exited = (tail: string) => ({ message: "exited with code 22", tail });

test.each([
  ["Request failed with status code 402", "Request failed with status code 503"],
  ["The bank responded with 401.", "The bank responded with 500."],
  ['Stripe error "card_declined"', 'Stripe error "rate_limit"'],
  ["connect ECONNREFUSED 10.0.0.5:5432", "connect ECONNREFUSED 10.0.0.9:6379"],
  ["connect ETIMEDOUT db:5432", "connect ETIMEDOUT db:6379"],
  ["Cannot read properties (reading 'email')", "Cannot read properties (reading 'total')"],
  ['{"error":"insufficient funds"}', '{"error":"try again later"}'],
  ['{"code":51}', '{"code":91}'],
  ["exited with code 1", "exited with code 137"],
  ["Twilio error 21211", "Twilio error 20429"],
  ["14 UNAVAILABLE", "8 UNAVAILABLE"],
  ["Declined (51)", "Declined (91)"],
  ["ORA-00001 in a query", "ORA-00060 in a query"],
  ["Prisma: P2002", "Prisma: P2034"],
  ["failed with 40P01", "failed with 42P01"],
  ["http_402", "http_503"],
  ["\nInvalid call:\n\nUnique constraint", "\nInvalid call:\n\nConnection lost"],
  [`${"x ".repeat(300)}status 402`, `${"x ".repeat(300)}status 503`],
  [declined({ decline_code: "stolen_card" }), declined({ decline_code: "try_again_later" })],
  [declined({ status: 402 }), declined({ status: 503 })],
  [causedBy("Error: getaddrinfo ENOTFOUND a"), causedBy("Error: read ECONNRESET")],
  [causedBy(prisma("Unique constraint failed")), causedBy(prisma("Can't reach database server"))],
  ["Payment declined: 51", "Payment declined: 91"],
  ["The response code was 51", "The response code was 91"],
  ["Payment failed: 51", "Payment failed: 91"],
  ["The acquirer returned 51", "The acquirer returned 91"],
  ["The bank responded with 1001", "The bank responded with 2001"],
  ["Payment failure, result=51", "Payment failure, result=91"],
  ["550 5.1.1 Rejected", "550 5.7.1 Rejected"],
  [`${"x ".repeat(3_000)}Unique constraint`, `${"x ".repeat(3_000)}Connection lost`],
  ["ffmpeg exited with 1", "ffmpeg exited with 137"],
  [exited("curl: returned error: 402\n"), exited("curl: returned error: 503\n")],
  [
    { name: "Declined", message: "no" },
    { name: "Unavailable", message: "no" },
  ],
])("%j and %j are different kinds", (one, other) => {
  expect(described(one).kind).not.toBe(described(other).kind);
});

test.each([
  ["no user 7", "no user 8"],
  ["Charged order 7 twice", "Charged order 8 twice"],
  ["User not found: 7", "User not found: 8"],
  [
    "A request with the key 'k1' is in progress. Request-Id: req_9aBcDeFgHiJkL1",
    "A request with the key 'k2' is in progress. Request-Id: req_ZyXwVu7sRqPoNm",
  ],
  [causedBy("Error: no\n    at a (a.ts:1:1)"), causedBy("Error: no\n    at b (b.ts:1:1)")],
  ["Order 1001 failed with status 503", "Order 20002 failed with status 503"],
  ["Order A-1207 was not found", "Order A-1208 was not found"],
  ["No such charge: 'ch_3MtwBwLkdIwHu7ix'", "No such charge: 'ch_1Nq8ZpAbcdEfGh2k'"],
  ["job 3fa85f64-5717-4562-b3fc-2c963f66afa6", "job a1b2c3d4-0402-4503-abcd-abcdefabcdef"],
  ['"ada@example.com" bounced', '"bo@example.org" bounced'],
  [
    "timed out after 5003ms at 2027-01-05T10:00:00.402Z",
    "timed out after 12ms at 2027-02-06T11:30:00.503Z",
  ],
  ["ENOENT: open '/data/a.csv'", "ENOENT: open '/data/b.csv'"],
  ["connect ECONNREFUSED 10.0.0.5:5432", "connect ECONNREFUSED 10.0.0.9:5432"],
  [declined({ status: 402, requestId: "a" }), declined({ status: 402, requestId: "b" })],
])("%j and %j are one kind", (one, other) => {
  expect(described(one).kind).toBe(described(other).kind);
});

test("the detailed text shows what tells two equal messages apart", () => {
  const errors = [declined({ status: 402 }), causedBy("Error: read ECONNRESET"), exited("a\nb\n")];
  expect(errors.map((error) => described(error).detailed)).toEqual([
    "Your card was declined. (status 402)",
    "fetch failed (caused by: Error: read ECONNRESET)",
    "exited with code 22 (b)",
  ]);
});

test("the detailed text of a long message shows its end, where Prisma gives the reason", () => {
  const message = `Invalid invocation:\n${"const a = b;\n".repeat(40)}Unique constraint failed`;
  expect(described(message).detailed).toMatch(/^Invalid invocation: .*….* constraint failed$/);
});

test("a field that has no text is ignored", () => {
  expect(described(declined({ code: { toString: 1 } })).detailed).toBe("Your card was declined.");
});

test.each([null, "", "null", "\u0001hash", '{"message":7,"stack":[]}'])(
  "the value %j is described by its end reason",
  (value) => {
    const { code, text } = endReasons.error;
    expect(describeError(code, value === null ? null : Buffer.from(value)).message).toBe(text);
  },
);
