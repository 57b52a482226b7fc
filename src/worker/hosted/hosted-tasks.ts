// Finds the handlers of a hosted worker for its slot. Unlike the slot, this outlives an incarnation, so that each
// `setup` runs once.

import { randomUUID } from "node:crypto";
import { undoneName } from "../../protocol/apps/undos.ts";
import { ModuleProblem, SharedSetups, SlotEnd } from "../slots/child/slot-scope.ts";
import type { TaskDefinition } from "../slots/child/slot-scope.ts";
import type { Wrap } from "../slots/child/slot-wrap.ts";
import { codeDigest } from "../steps/code-digest.ts";
import { declareChild } from "./declarations.ts";
import { describeChild } from "./describe-task.ts";
import type { HostedTasks } from "./hosted-runner.ts";
import type { HostedWorkerOptions } from "./types.ts";

export function hostedTasks(
  { app, version, wrap }: Pick<HostedWorkerOptions, "app" | "version" | "wrap">,
  find: (name: string) => TaskDefinition | undefined,
): HostedTasks {
  const setups = new SharedSetups();
  // A handler may call any code of the application. So without a version, every start may be a deploy (Q30).
  const digest = codeDigest(version ?? randomUUID());
  return {
    // A slot passes the context that the public type describes.
    app: { wrap: wrap as Wrap | undefined },
    end: new SlotEnd(),
    load: async (_file, name) => {
      const task = find(undoneName(name) ?? name);
      if (task) return setups.under(name, task);
      throw new ModuleProblem(`this worker does not handle the task "${name}"`, false);
    },
    codeOf: () => digest,
    declareChild: (client, task) => declareChild(client, app, describeChild(task)),
  };
}
