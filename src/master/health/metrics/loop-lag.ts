// Samples the lag of the event loop, as the delay of a timer. An idle loop cannot lag, so it is sampled less often.

import { performance } from "node:perf_hooks";
import type { CancelTimer, Clock } from "../../../lib/clock.ts";
import { Deadline, restTickMs } from "../../../lib/deadline.ts";

export const lagSampleMs = 100;
/** The loop counts as idle if it has worked for less than this share of the time, and the last sample was punctual. */
const idleShareMax = 0.1;
const punctualMs = 20;

export function sampleLoopLag(
  onSample: (lagMs: number) => void,
  clock: Clock,
  busyMs = () => performance.eventLoopUtilization().active,
): CancelTimer {
  let last = { at: clock.now(), busyMs: busyMs() };
  const samples: Deadline = new Deadline(clock, (lagMs) => {
    const before = last;
    last = { at: clock.now(), busyMs: busyMs() };
    const share = (last.busyMs - before.busyMs) / (last.at - before.at);
    samples.byTick(share < idleShareMax && lagMs < punctualMs ? restTickMs : lagSampleMs);
    onSample(lagMs);
  });
  samples.byTick(lagSampleMs);
  return () => samples.stop();
}
