import { expect, test, vi } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { WorkerDrain } from "./worker-drain.ts";

test("a cordon that the leader repeats does not lift the deadline of the worker's own drain", () => {
  const acts = { giveBack() {}, handOver() {}, kill() {}, stopReplicas() {}, end() {} };
  const ports = { leftovers: vi.fn().mockReturnValue({}), ...acts };
  const leaving = new WorkerDrain({ clock: new HandClock(), ...ports });
  leaving.begin({ exit: true, own: true, deadlineMs: 10_000, reason: "SIGTERM" });
  leaving.begin({ exit: false, own: false, deadlineMs: 0, reason: "cordoned" });
  expect(leaving.own).toEqual({ deadlineMs: 10_000, handsOverBlobs: true });
});
