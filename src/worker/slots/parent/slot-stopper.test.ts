import { expect, test } from "vitest";
import { HandClock } from "../../../lib/hand-clock.fixture.ts";
import { silentLog } from "../../../lib/log.ts";
import { endReasons } from "../../../protocol/model.ts";
import { SlotStopper } from "./slot-stopper.ts";

function world(app: { graceMs: number } | undefined, drainLeftMs?: number) {
  const clock = new HandClock();
  const events: string[] = [];
  const note = (what: string) => () => void events.push(`${what} at ${clock.now()}`);
  const child = { send: note("stop"), kill: note("kill"), isAlive: true };
  const log = { ...silentLog, warn: note("warn") };
  const stopper = new SlotStopper(child, app, { clock, log, graceMs: () => drainLeftMs });
  const end = () => (clock.pass(3_600_000), events);
  return { stopper, clock, kill: child.kill, end };
}

test.each([
  [undefined, 30_000],
  [3_000_000, 30_000],
  [12_000, 12_000],
  [1, 5_000],
])("with %s ms left of a drain, a clean-up is killed after %i ms, with a warning", (left, ms) => {
  const { stopper, kill, end } = world({ graceMs: 30_000 }, left);
  stopper.cutShort(kill);
  stopper.cleansUp();
  stopper.cutShort(kill);
  expect(end()).toEqual(["stop at 0", `warn at ${ms}`, `kill at ${ms}`]);
});

test.each([2_000, 30_000])(
  "an idle app gets exactly a grace of %i ms, however late it responds",
  (graceMs) => {
    const { stopper, clock, end } = world({ graceMs });
    stopper.stop();
    clock.pass(graceMs - 1);
    stopper.cleansUp();
    expect(end()).toEqual(["stop at 0", `warn at ${graceMs}`, `kill at ${graceMs}`]);
  },
);

test("a blocked app is killed soon, because it cannot clean up", () => {
  const { stopper, kill, end } = world({ graceMs: 30_000 });
  stopper.cutShort(kill);
  expect(end()).toEqual(["stop at 0", "kill at 1000"]);
});

test("a bundle, and an app whose worker is stopped by force, are killed immediately", () => {
  const [bundle, app] = [world(undefined), world({ graceMs: 30_000 })];
  app.stopper.noteCancel(endReasons.drained.code, 0);
  for (const { stopper, kill, end } of [bundle, app]) {
    stopper.cutShort(kill);
    expect(end()).toEqual(["kill at 0"]);
  }
});
