/**
 * `npm run bench -- work [--quick] [--only child,schedules,plain,starts,restarts,messages,weather]`
 *
 * Measures children, schedules and gangs on real processes. `--quick` only shows that it all runs.
 */
import { runSuite } from "../suite.ts";
import { childTrips, plainJobs } from "./flows.ts";
import { gangMessages, gangRestarts, gangStarts, weatherSpeedUp } from "./gangs.ts";
import { manySchedules } from "./schedules.ts";

export function runWork(args: readonly string[]): Promise<void> {
  return runSuite("work", args, (quick) => {
    const rounds = quick ? 1 : 5;
    return {
      child: () => childTrips(rounds, quick ? 20 : 500),
      schedules: () => manySchedules(rounds, quick ? 100 : 10_000, quick ? 3_000 : 20_000),
      plain: () => plainJobs(rounds, quick ? 0.01 : 1),
      starts: () => gangStarts(quick ? 3 : 200),
      restarts: () => gangRestarts(rounds),
      messages: () => gangMessages(rounds, quick ? 50 : 2_000),
      weather: () => weatherSpeedUp(rounds, quick ? 64 : 768, quick ? 20 : 300),
    };
  });
}
