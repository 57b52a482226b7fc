import { tmpdir } from "node:os";
import { expect, onTestFinished, test } from "vitest";
import { createLog } from "../../../lib/log.ts";
import { pastLimits } from "../../../protocol/limits/past.ts";
import type { PeerAlert } from "../../../protocol/peer-messages.ts";
import { LatencyWatch } from "../metrics/latency-watch.ts";
import { watchHealth } from "./health.ts";
import { WatchedCluster } from "./watched-cluster.fixture.ts";

const offered: PeerAlert = {
  name: "DiskFull",
  level: "warn",
  text: "The disk of m2 is full.",
  hint: null,
  firstMs: 10_000,
  lastMs: 0,
};

test("the checks of an idle leader sleep only while every standby is connected and reports nothing", () => {
  const cluster = new WatchedCluster();
  cluster.watch.stop();
  const [, standby] = [cluster.standby("m1"), cluster.standby("m2")];
  let checks = 0;
  const health = watchHealth({
    clock: cluster.clock,
    loop: { leads: true, rebuilding: false, peek: (see) => see(cluster.state), request() {} },
    log: createLog({ level: "warn", write: cluster.onLog }),
    own: "m1",
    dataDir: tmpdir(),
    ownDir: tmpdir(),
    metrics: { pollLatency() {}, slowAppends: new LatencyWatch(1), slowLoop: new LatencyWatch(1) },
    progress: cluster.progress,
    sample() {},
    track: () => void checks++,
    isIdle: () => true,
    failingTasks: () => [],
    live: () => cluster.live,
    alerts: () => [],
  });
  onTestFinished(() => health.stop());
  cluster.clock.pass(pastLimits.alertGraceMs);

  const checksInTenSeconds = [[standby], [], [{ ...standby, troubles: [offered] }]].map((live) => {
    [cluster.live, checks] = [live, 0];
    cluster.clock.pass(10_000);
    return checks;
  });
  expect(checksInTenSeconds).toEqual([2, 10, 10]);
});
