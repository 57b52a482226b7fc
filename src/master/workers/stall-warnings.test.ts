import { expect, test, vi } from "vitest";
import { appWorker, manifestOf } from "../../core/apps/apps.fixture.ts";
import { Cluster } from "../../core/cluster.fixture.ts";
import { alertKey } from "../../core/alerts/alert.ts";
import { StallWarnings } from "./stall-warnings.ts";
import type { SendWarning } from "./warning-schedule.ts";

function world() {
  const cluster = new Cluster();
  const send = vi.fn<SendWarning>(() => true);
  const warnings = new StallWarnings(send);
  const join = (app: string, queue: string, version = "0.10.0") =>
    appWorker(cluster, app, manifestOf([{ name: app, queue }], "v1", app), {
      amounts: {},
      hosted: { queues: {}, tasks: {} },
      version,
    });
  const stall = (app: string, waitingApp: string, since = 1) => {
    const words = { text: "It is stalled.", hint: "skein job cancel 1", level: "bad" } as const;
    const facts = { app, waitingApp };
    const alert = { name: "WorkStalled", about: "mail", ...words, facts, since };
    cluster.state.alerts.set(alertKey(alert), alert);
  };
  const toldAt = (second: number, stalls = [...cluster.state.alerts.values()]) => {
    send.mockClear();
    warnings.poll(cluster.state, second * 1_000, stalls);
    return send.mock.calls.map(([worker]) => cluster.workerOf(worker).info.id);
  };
  return { send, join, stall, toldAt };
}

test.for([
  ["shop", "shop", ["shop"]],
  ["shop", "bank", ["shop", "bank"]],
  ["blog", "bank", ["bank", "blog"]],
  ["", "", ["shop", "bank"]],
] as const)("a stall behind app '%s' that blocks app '%s' reaches %j", ([app, waiting, told]) => {
  const { join, stall, toldAt } = world();
  join("shop", "mail");
  join("bank", "mail");
  join("blog", "posts");
  expect(toldAt(0)).toEqual([]);
  stall(app, waiting);
  expect(toldAt(1)).toEqual(told);
});

test("a worker that connects later is told, and each stall keeps its id", () => {
  const { send, join, stall, toldAt } = world();
  const sentAt = (second: number) => toldAt(second) && send.mock.calls[0]?.[1];
  stall("shop", "shop");
  toldAt(0);
  join("shop", "mail");
  const first = sentAt(1);
  expect(first?.message).toBe("It is stalled. Command: `skein job cancel 1`");
  expect([sentAt(2), sentAt(11)]).toEqual([undefined, first]);
  stall("shop", "shop", 2);
  expect(sentAt(12)?.id).not.toBe(first?.id);
});

test("a worker that starts after a stall is not told, although its alert is still open", () => {
  const { join, stall, toldAt } = world();
  stall("shop", "shop");
  join("shop", "mail");
  expect(toldAt(0, [])).toEqual([]);
});
