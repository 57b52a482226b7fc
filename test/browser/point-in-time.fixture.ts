// A cluster with a past, for the tests and screenshots of moments and incidents.

import { until } from "../processes/process-cluster.ts";
import type { Dashboard } from "./dashboard.fixture.ts";

export interface Night {
  /** A moment at which `film` was paused, both workers were there, and `running` ran. */
  readonly at: string;
  /** Its tasks ran at that moment. It was cancelled afterwards. */
  readonly running: string;
  /** It waited in the paused queue at that moment, and succeeded afterwards. */
  readonly waiting: string;
  /** It was submitted after that moment. */
  readonly later: string;
  /** The id of the incident in which w2 was lost. */
  readonly incident: string;
}

/** Needs the workers w1 and w2. Everything that the screens show changes after `at`. */
export async function passNight(dashboard: Dashboard, reason: string): Promise<Night> {
  const { client, cluster } = dashboard;
  const code = { kind: "command" as const, argv: ["true"] };
  await client.setQueue("film", { paused: true, pausedReason: reason });
  const labels = { note: reason };
  const waiting = (await dashboard.job("true", { task: "encode", queue: "film", labels })).id;
  const running = (await dashboard.job("sleep 1000", { task: "render", tasks: 12 })).id;
  await client.setSchedule("dailies", { cron: "30 2 * * *", spec: { task: "true", code } });
  await client.setService("gallery", { code, needs: { amounts: { gpu: 1_000 } } });
  await until(async () => (await client.workers()).items.every((one) => one.running > 0));
  // The field "as of" takes whole seconds.
  const now = Math.ceil(Date.now() / 1_000) * 1_000;
  await until(() => Date.now() > now);

  await cluster.killWorker("w2");
  await until(async () => (await client.worker("w2")).state === "lost");
  await client.cancelJob(running, {});
  await client.removeSchedule("dailies");
  await client.removeService("gallery");
  await client.setQueue("film", { paused: false });
  await dashboard.ended(waiting);
  const later = (await dashboard.job("true", { task: "upload" })).id;
  await dashboard.ended(later);
  const lost = async () =>
    (await client.incidents()).items.find(({ findings }) =>
      findings.some(({ kind }) => kind === "WorkerLost"),
    );
  await until(async () => (await lost()) !== undefined);
  const incident = (await lost())?.id ?? "";
  return { at: new Date(now).toISOString(), running, waiting, later, incident };
}
