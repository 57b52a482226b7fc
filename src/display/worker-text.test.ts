import { expect, test } from "vitest";
import { ownerText, who, whom } from "./whom.ts";
import { measuredText } from "./use-text.ts";
import { drainEffect, loadText } from "./worker-text.ts";

test("replicas and sleeping tasks are counted apart from the tasks that run", () => {
  expect(loadText({ running: 3, replicas: 3 })).toBe("0 tasks running, 3 replicas");
  expect(loadText({ running: 2, asleep: 1 }, { running: 2, replicas: 1 })).toBe(
    "2 tasks running, 1 sleeping, 1 replica",
  );
});

test.each([
  [{ elsewhere: 0, canMove: false }, "Service web will stop"],
  [{ elsewhere: 2, canMove: false }, "Service web loses 1 replica and keeps 2"],
  [{ elsewhere: 0, canMove: true }, "will move"],
])("a drain with %o says what becomes of the service", (others, text) => {
  expect(drainEffect({ name: "web", replicas: 1, ...others })).toContain(text);
});

test("use is not compared with a reservation that does not exist", () => {
  const measured = { cpu: 0, memory: 18_000 };
  expect(measuredText(measured, {})).toBe("0.0 cores and 18 MiB, with nothing reserved");
  expect(measuredText(measured, { cpu: 2_000 })).toBe(
    "0.0 cores of 2 reserved, and 18 MiB with none reserved",
  );
});

test.each([
  ["token", "the cluster's own token", "The cluster's own token", "cluster's token"],
  [":app:shop", "app shop", "App shop", "app shop"],
  [":outbox", "the outbox", "The outbox", "the outbox"],
  ["ana", "ana", "ana", "ana"],
])("the owner %s is shown as %s", (by, ...texts) => {
  expect([whom(by), who(by), ownerText(by)]).toEqual(texts);
});
