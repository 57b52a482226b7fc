// Loads tasks from a file that this process cannot import directly, such as TypeScript with an enum or a path alias.

import { rmSync } from "node:fs";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { bundleHint } from "../../files/bundle-hint.ts";
import { withFoundPackages } from "../../files/bundle-packages.ts";
import { checkCall } from "../../options/checker/check-call.ts";
import { isErrorCode, SkeinError } from "../../protocol/errors.ts";
import { type Bundle, bundleFile, keepBundle, withoutNatives } from "./bundle.ts";
import { isTask, withModule, type Task } from "../task.ts";

/**
 * Returns the tasks that a file exports, by export name. Runs the module's top-level code in this process.
 *
 * @example
 * const tasks = await loadTasks("./square.ts");
 * const square = tasks.get("square");
 * @throws SkeinError `bundle_failed`, also if the module throws; `inside_task` if it connects;
 * `unknown_task` if it exports no task; `invalid` if two tasks have the same name.
 */
export async function loadTasks(
  path: string,
): Promise<ReadonlyMap<string, Task<unknown, unknown>>> {
  checkCall("loadTasks", ["scalar"], arguments);
  const file = resolve(path);
  const exported = await importBundle(file, await bundleFile(file)).catch((error: unknown) =>
    withoutNatives(file, error, async ({ bundle }) => {
      const found = await importBundle(file, bundle);
      for (const value of Object.values(flat(found))) if (isTask(value)) keepBundle(value, bundle);
      return found;
    }),
  );
  const tasks = new Map<string, Task<unknown, unknown>>();
  for (const [name, value] of Object.entries(flat(exported))) {
    // The input type is unknown at run time, so only the task's schema can check it.
    if (isTask(value)) tasks.set(name, withModule(value, file) as Task<unknown, unknown>);
  }
  checkNames(file, new Set(tasks.values()));
  if (tasks.size > 0) return tasks;
  const names = Object.keys(flat(exported)).join(", ") || "nothing";
  throw new SkeinError("unknown_task", `${file} exports no task; it exports ${names}.`, {
    hint: "Export the value returned by defineTask.",
  });
}

/** A CommonJS module has its exports under `default`. Slots search there too. */
function flat(exported: Record<string, unknown>): Record<string, unknown> {
  const { default: inner, ...others } = exported;
  if (typeof inner !== "object" || inner === null || isTask(inner)) return exported;
  return { ...inner, ...others };
}

/** Names must be unique, because a worker finds a task by its name. */
function checkNames(file: string, tasks: ReadonlySet<Task<unknown, unknown>>): void {
  const names = [...tasks].map(({ name }) => name);
  const twice = names.find((name, i) => names.indexOf(name) < i);
  if (twice === undefined) return;
  throw new SkeinError("invalid", `${file} exports several tasks named "${twice}".`, {
    hint: "Give each task a unique name.",
  });
}

/** The links are kept, because a loaded module may follow them at any time, for example when a schema reads a file. */
const linked: string[] = [];

function removeAtExit(folder: string): void {
  if (linked.push(folder) > 1) return;
  process.once("exit", () =>
    linked.forEach((one) => rmSync(one, { recursive: true, force: true })),
  );
}

async function importBundle(
  file: string,
  { bytes, layers, links }: Bundle,
): Promise<Record<string, unknown>> {
  const folder = await mkdtemp(join(tmpdir(), "skein-load-"));
  const copy = join(folder, "bundle.mjs");
  const hadMaps = process.sourceMapsEnabled;
  try {
    await writeFile(copy, bytes);
    withFoundPackages(copy, folder, links);
    // With source maps, an error's stack shows which package threw it.
    process.setSourceMapsEnabled(true);
    return (await import(pathToFileURL(copy).href)) as Record<string, unknown>;
  } catch (cause) {
    if (cause instanceof Error && "code" in cause && cause.name === "SkeinError") {
      const code = String(cause.code);
      // Thrown by the bundle's own copy of the class.
      if (isErrorCode(code)) throw new SkeinError(code, cause.message, { cause });
    }
    const why = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    const hint = bundleHint(cause, copy);
    // Drop the rest of the message. It is the package's own advice, which does not apply to a bundle.
    const shown = hint === undefined ? why : why.split("\n", 1)[0];
    throw new SkeinError("bundle_failed", `${file} threw while loading: ${shown}`, {
      cause,
      hint:
        hint ??
        "Its top-level code runs wherever its tasks are loaded. Fix it, or move it into a function.",
    });
  } finally {
    process.setSourceMapsEnabled(hadMaps);
    if (layers.length > 0) removeAtExit(folder);
    else await rm(folder, { recursive: true, force: true });
  }
}
