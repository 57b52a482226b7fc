import { expect, test } from "vitest";
import { WorkerMessages } from "./worker-messages.ts";

const replica = {
  job: 1,
  task: 0,
  attempt: 1,
  state: "ready",
  local: "127.0.0.1:20000",
  functions: [],
};
const check = (change: object, more: object = {}) =>
  new WorkerMessages().check([{ kind: "serving", replicas: [{ ...replica, ...change }], ...more }]);

test.each(["127.0.0.1:25999", "/var/lib/my data/slots/1-a/skein-replica.sock"])(
  "a replica may be at %s",
  (local) => {
    expect(check({ local })).toHaveLength(1);
  },
);

test.each([
  "127.0.0.1:2379",
  "127.0.0.1:26000",
  "10.0.0.1:20000",
  "localhost:20000",
  "127.0.0.1:20000/x",
  "/run/other.sock",
  "/run/other.sock\0/skein-replica.sock",
  `/${"./".repeat(50)}other.sock/skein-replica.sock`,
  "skein-replica.sock",
  7,
])("a worker cannot send gateways to %j", (local) => {
  expect(() => check({ local })).toThrow("local");
});

test("a wrong state, function or port is refused", () => {
  const many = Array.from({ length: 257 }, (_, i) => ({ name: `f${i}`, repeatable: false }));
  expect(() => check({ state: "leaving" })).toThrow("state");
  expect(() => check({ task: -1 })).toThrow("task");
  expect(() => check({ functions: [{ name: "a\nb", repeatable: true }] })).toThrow("functions");
  expect(() => check({ functions: many })).toThrow("functions");
  expect(() => check({}, { port: { port: 0 } })).toThrow("port");
});
