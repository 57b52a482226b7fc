import { expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import type { Fault } from "./checks.ts";
import { HealthWatch } from "./health-watch.ts";

/** A replica whose checks pass, fail or hang as `answer` says at the time of the check. */
async function statesOf(answer: (ms: number) => "ok" | "fails" | "hangs", forMs: number) {
  const clock = new HandClock(0);
  const since = clock.now();
  const states: [state: string, ms: number][] = [];
  const check = (signal: AbortSignal) =>
    new Promise<Fault | undefined>((resolve) => {
      const how = answer(clock.now() - since);
      if (how === "hangs")
        signal.addEventListener("abort", () => resolve({ kind: "late", text: how }));
      else resolve(how === "ok" ? undefined : { kind: "failed", text: how });
    });
  const onChange = (state: string) => states.push([state, clock.now() - since]);
  const watch = new HealthWatch({ clock, checks: [check], onChange });
  for (let ms = 0; ms < forMs; ms += 5) {
    await new Promise((resolve) => setImmediate(resolve));
    clock.pass(5);
  }
  watch.stop();
  return states;
}

test("a replica that takes a second to start is ready at most a tenth later", async () => {
  const [[state, ms] = []] = await statesOf((at) => (at < 1_000 ? "fails" : "ok"), 2_000);
  expect(state).toBe("ready");
  expect(ms).toBeLessThan(1_100);
});

test("a replica that hangs just after a check is sick within 15 s", async () => {
  const [, [state, ms] = []] = await statesOf((at) => (at === 0 ? "ok" : "hangs"), 20_000);
  expect(state).toBe("sick");
  expect(ms).toBeLessThan(15_000);
});

test("failures that are not three in a row do not make a replica sick", async () => {
  let checks = 0;
  const states = await statesOf(() => (checks++ % 3 === 0 ? "ok" : "fails"), 40_000);
  expect(checks).toBeGreaterThan(9);
  expect(states).toEqual([["ready", 0]]);
});

test("a replica that was only late is reported again when its checks begin to fail", async () => {
  const states = await statesOf(
    (at) => (at === 0 ? "ok" : at < 20_000 ? "hangs" : "fails"),
    30_000,
  );
  expect(states.map(([state]) => state)).toEqual(["ready", "sick", "sick"]);
});
