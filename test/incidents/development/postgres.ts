/** Faults of PostgreSQL and the loss of disks, for development. */
import { journalGone, journalHiccup, leader, leaderDied } from "../expected.ts";
import { signs, workers, workerSilent } from "../expected.ts";
import { fromNemesis, type Fault } from "../fault.ts";

export const postgresFaults: readonly Fault[] = [
  fromNemesis("delete-leader", "leader", ({ probes }) => ({
    ...leaderDied,
    shows: () => probes.deposed(),
  })),
  fromNemesis("delete-all", "leader", ({ world }) => ({
    cause: leaderDied.cause,
    effects: [...workerSilent(...workers).cause, ...signs(["NoWorker", "WorkersSilent"])],
    shows: () => world.masters.every(({ lives }) => !lives),
  })),
  ...(["crash-postgres", "pause-postgres"] as const).map((name) =>
    fromNemesis(name, "engine", ({ probes }) => ({
      ...journalGone,
      shows: () => probes.submitTakes(5_000),
    })),
  ),
  fromNemesis(
    "promote-standby",
    "engine",
    ({ world: { database } }) => {
      const old = database.primary;
      return { ...journalHiccup, shows: () => database.primary !== old };
    },
    { strikes: "once" },
  ),
  fromNemesis("cut-leader-postgres", "engine", ({ probes }) => ({
    cause: signs(["LeaderSilent", "JournalEngine"], leader),
    effects: signs(["JournalSlow", "MasterAway"], leader),
    shows: () => probes.deposed(),
  })),
];
