// Finds the `code` of a task's spec, and the bundle that a master may ask for.

import type { JobSpecInput } from "../../client/index.ts";
import { invalid } from "../../protocol/errors.ts";
import { listed } from "../../text/format.ts";
import { bundleTask } from "../bundling/bundle.ts";
import type { Untracked } from "../bundling/externals.ts";
import type { LayerPlan } from "../environments/layer-plan.ts";
import { warnOnce } from "../warn-once.ts";
import type { Task } from "../task.ts";
import type { Parent } from "./parent.ts";
import type { Payloads } from "./uploads.ts";

export interface TaskCode {
  /** Undefined for an app's task, which is identified by its name. */
  readonly code: JobSpecInput["code"] | undefined;
  readonly bundle: Payloads;
  /** The layers that the bundle needs. */
  readonly layers?: readonly LayerPlan[] | undefined;
  readonly untracked?: Untracked;
}

const noBundle: Payloads = new Map();
const bundled = new WeakMap<Task<never, unknown>, TaskCode>();

/** Returns a promise only while the task has no bundle. */
export function codeOf(
  task: Task<never, unknown>,
  parent: Parent | undefined,
): TaskCode | Promise<TaskCode> {
  if (task.command) {
    const { argv, env, stdin, fill, cwd, pieces, files } = task.command;
    // Omit unused fields, because an idempotency key compares the text of a request.
    const more = {
      ...(fill && { fill }),
      ...(cwd !== undefined && { cwd }),
      ...(pieces && { pieces: [...pieces] }),
      ...(files && { files: [...files] }),
    };
    return { code: { kind: "command", argv: [...argv], env, stdin, ...more }, bundle: noBundle };
  }
  if (!parent) return bundled.get(task) ?? bundle(task);
  const hash = parent.bundleOf(task);
  return { code: hash === undefined ? hash : { kind: "function", bundle: hash }, bundle: noBundle };
}

async function bundle(task: Task<never, unknown>): Promise<TaskCode> {
  const { hash, bytes, layers, untracked } = await bundleTask(task);
  const found: TaskCode = {
    code: { kind: "function", bundle: hash },
    bundle: new Map([[hash, bytes]]),
    ...(layers.length > 0 && { layers }),
    untracked,
  };
  bundled.set(task, found);
  return found;
}

/** For a job that uses the cache. @throws SkeinError `invalid` */
export function checkCacheable({ untracked }: TaskCode): void {
  const { linked = [], absent = [] } = untracked ?? {};
  if (linked.length > 0) {
    throw invalid(
      `The cache would reuse stale results after an edit of a linked package: ${listed(linked)}.`,
      "Remove it from skein.external so that it is bundled, install a packed copy, or run without the cache.",
    );
  }
  if (absent.length === 0) return;
  warnOnce(
    `The cache cannot detect changes in external packages that are not installed here: ${listed(absent)}. After a change, use --cache-age 0.`,
  );
}
