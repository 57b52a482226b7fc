// The part of the golden journal that tells of services: a deploy, a bad version, a rollback and a removal.
// The last service has an environment and a device.

import type { Entry } from "../../src/core/entry.ts";
import { present } from "../../src/core/invariants.ts";
import type { AnswerOf, Request } from "../../src/core/machine.ts";
import { command, ServiceCluster } from "../../src/core/services/services.fixture.ts";
import type { State } from "../../src/core/state.ts";
import { limits } from "../../src/protocol/limits.ts";
import { endReasons, prepareLabel } from "../../src/protocol/model.ts";
import { encodeOutcomes } from "../../src/protocol/outcome-block.ts";

/** Changes the state, and calls `append` after each turn that has entries. */
export function playServices(state: State, append: (entries: readonly Entry[]) => void): void {
  const cluster = new (class extends ServiceCluster {
    override ask<R extends Request>(request: R): AnswerOf<R> {
      const answer = super.ask(request);
      if (this.entries.length > 0) append(this.entries);
      return answer;
    }
  })();
  cluster.state = state;
  cluster.time = state.time + 500;
  cluster.host("server");
  const key = { kind: "user", key: "deploy", fingerprint: "1" } as const;
  cluster.serve(2, { routes: [{ host: "", path: "/" }], env: { SECRET: "sealed" } });
  cluster.set({ code: command("bad") }, "web", key);
  cluster.end(cluster.replica(2, 0), endReasons.exit.code, { tail: "Error: no database" });
  cluster.end(cluster.replica(2, 0), endReasons.notReady.code);
  cluster.set({ code: command("good"), replicas: { min: 1, max: 4 } });
  cluster.settle();
  cluster.set({ version: 1 });
  cluster.settle();
  cluster.ask({ kind: "scaleService", name: "web", wanted: 3, why: "calls wait" });
  cluster.settle();
  cluster.say(cluster.replica(1, 0), "sick");
  cluster.wait(limits.sickMs);
  cluster.serve(1, {}, "gone");
  cluster.ask({ kind: "removeService", name: "gone", by: "test", anyOwner: false, key: null });
  cluster.settle("gone");
  const labels = { [prepareLabel.name]: prepareLabel.value };
  const more = { protocol: 5, labels, devices: { gpu: ["0", "1"] } };
  cluster.worker("builder", { memory: 256_000, gpu: 2_000 }, more);
  const layers = [{ name: "conda", files: [], prepare: ["true"], hash: "e".repeat(64) }];
  cluster.serve(1, { environment: { layers }, needs: { amounts: { gpu: 1_000 } } }, "model");
  const { job, task, attempt, worker } = cluster.replica(1, 0, "model");
  const { number, info, reports } = present(worker, "the builder");
  const end = { code: endReasons.exit.code, micros: 1, logBytes: 0, value: Buffer.from("{}") };
  const bytes = encodeOutcomes([{ task, attempt, ...end }]);
  const blocks = [{ job: job.number, bytes, facts: [{ task, attempt, devices: { gpu: ["1"] } }] }];
  const from = { worker: number, incarnation: info.incarnation, n: reports + 1 };
  cluster.ask({ kind: "report", ...from, blocks, returned: [] });
}
