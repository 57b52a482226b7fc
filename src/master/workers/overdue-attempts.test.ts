import { expect, test } from "vitest";
import { enqueue } from "../../core/apps/apps.fixture.ts";
import { HostedCluster } from "../../core/hosted/hosted.fixture.ts";
import type { Request } from "../../core/machine.ts";
import type { State } from "../../core/state.ts";
import type { AttemptRange } from "../../protocol/messages.ts";
import { endReasons } from "../../protocol/model.ts";
import { takeOverdue } from "./overdue-attempts.ts";
import type { SessionsPorts } from "./session-ports.ts";

test("the leader records an overdue attempt once, and abandons one that it has replaced", () => {
  const cluster = new HostedCluster();
  const worker = cluster.host({}, undefined, "shop");
  const { number: job } = enqueue(cluster, "send");
  const [asked, abandoned]: [string[], AttemptRange[]] = [[], []];
  const loop = {
    read: <T>(select: (state: State) => T, done: (seen: T) => void) => done(select(cluster.state)),
    request: (request: Request) => void (asked.push(request.kind), cluster.ask(request)),
  };
  const overdue = [{ job, task: 0, attempt: 1, reason: endReasons.runTimeout.code, ms: 30_000 }];
  // It uses no other port.
  const report = () =>
    takeOverdue({ loop } as unknown as SessionsPorts, worker, { overdue }, ({ ranges }) =>
      abandoned.push(...ranges),
    );
  report();
  report();
  expect([asked, abandoned]).toEqual([["noteOverdue"], []]);
  cluster.lose(worker);
  cluster.host({}, undefined, "shop");
  report();
  expect([asked, abandoned]).toEqual([["noteOverdue"], [{ job, first: 0, count: 1, attempt: 1 }]]);
});
