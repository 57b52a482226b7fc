// The parts of a master that find and record troubles (X11).

import type { State } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import type { Metrics } from "../metrics/metrics.ts";
import type { Standby } from "../peers/peers.ts";
import { DiskSpace } from "./disk-space.ts";
import { Evidence } from "./evidence.ts";
import type { Problem } from "./problem.ts";
import { TroubleWatch, type WatchPorts } from "./watch.ts";

export interface Troubles {
  readonly watch: TroubleWatch;
  readonly evidence: Evidence;
  readonly disk: DiskSpace;
}

export interface TroublesOptions extends Pick<WatchPorts, "loop" | "log" | "own"> {
  readonly clock: Clock;
  readonly dataDir: string;
  readonly metrics: Pick<Metrics, "lookAtSpeed">;
  readonly live: () => readonly Standby[];
  /** The problems that may be troubles. `skein status` shows the same ones. */
  readonly problems: (state: State) => readonly Problem[];
}

export function watchTroubles(options: TroublesOptions): Troubles {
  const { clock, loop, log, own, metrics, live, problems } = options;
  const evidence = new Evidence(clock);
  const disk = new DiskSpace(options.dataDir, clock);
  const find = (state: State) => {
    metrics.lookAtSpeed();
    evidence.standBy(live());
    const found = problems(state).flatMap(({ troubles = [] }) => troubles);
    disk.look(found.some(({ name, about }) => name === "DiskFull" && about === own));
    return found;
  };
  const isUndecided: WatchPorts["isUndecided"] = (state, trouble) =>
    evidence.isUndecided(state, trouble, live());
  return { watch: new TroubleWatch({ clock, loop, log, own, find, isUndecided }), evidence, disk };
}
