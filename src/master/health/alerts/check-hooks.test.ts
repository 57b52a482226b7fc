import { expect, test } from "vitest";
import { appWorker, manifestOf } from "../../../core/apps/apps.fixture.ts";
import { FlowCluster } from "../../../core/flows/flows.fixture.ts";
import type { HookChange } from "../../../core/hooks/hook.ts";
import { restoredReason } from "../../../display/schedule-text.ts";
import { limits } from "../../../protocol/limits.ts";
import { checkHooks } from "./check-hooks.ts";

test("a hook that a restore has paused is a warning until somebody pauses it by name", () => {
  const cluster = new FlowCluster();
  appWorker(cluster, "w1", manifestOf(["page"]));
  const by = "token";
  const alter = (change: HookChange) =>
    cluster.ask({ kind: "changeHook", name: "alert", change, by, anyOwner: false, key: null });
  const alerts = () => checkHooks(cluster.state, "secret", cluster.state.wall);
  const target = { kind: "task", task: "page" } as const;
  alter({ kind: "set", settings: { on: ["job.failed"], tasks: [], target, by } });
  alter({ kind: "paused", reason: restoredReason });
  expect(alerts()).toMatchObject([{ level: "warn", hint: "skein hook resume --restored" }]);
  alter({ kind: "paused", reason: "" });
  expect(alerts()).toEqual([]);
  // A pause that was forgotten is reported again.
  const waiting = cluster.state.hooks.get("alert")?.waiting ?? [];
  while (waiting.length < limits.hookWaitingMax)
    waiting.push({ type: "job.failed", wall: 0, job: "4f2a", task: "mail" });
  expect(alerts()).toMatchObject([{ level: "warn", hint: "skein hook resume alert" }]);
});
